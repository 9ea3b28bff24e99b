using System.Text;
using RaftCluster.Client;
using RaftCluster.Tests.EndToEnd.Cluster;

namespace RaftCluster.Tests.EndToEnd;

/// <summary>A node that was away gets all it missed.</summary>
[Long]
public sealed class CatchUpTests : ClusterTests
{
    private const int Rows = 200_000;

    /// <summary>Their puts go to the node many at a time, and each is a transaction of its own.</summary>
    private const int Callers = 2_000;

    [Fact]
    public async Task A_follower_that_missed_200_000_rows_catches_up()
    {
        var leader = await Cluster.LeaderAsync();
        var away = Cluster.Others(leader).First();
        Assert.Equal(0, await away.StopAsync());

        using var client = new RaftClusterClient(
            new RaftClusterOptions
            {
                Endpoints = [leader.Settings.Http],
                Patience = TestCluster.StartBound,
                GatherWrites = true,
            }
        );
        var next = 0;
        await Task.WhenAll(
            Enumerable
                .Range(0, Callers)
                .Select(_ =>
                    Task.Run(async () =>
                    {
                        for (var i = Interlocked.Increment(ref next); i <= Rows; i = Interlocked.Increment(ref next))
                        {
                            var result = await client.PutAsync(
                                $"row/{i:D6}",
                                Encoding.UTF8.GetBytes($"value {i}"),
                                cancellation: TestContext.Current.CancellationToken
                            );
                            Assert.True(result is PutResult.Written { Version: 1 }, $"row {i}: {result}");
                        }
                    })
                )
        );

        away.Start();
        await Cluster.SameStateAsync(Rows);
        await away.ReadyAsync();

        var count = await away.Client.SendAsync(
            HttpMethod.Get,
            "/v1/kv?prefix=row/&count=true",
            body: null,
            ("Raft-Consistency", "local")
        );
        Assert.Equal(Rows, count.Json.GetProperty("count").GetInt64());
        var last = await away.Client.GetAsync($"row/{Rows:D6}", ("Raft-Consistency", "local"));
        Assert.Equal($"value {Rows}", last.Text);
    }
}
