using System.Diagnostics;
using RaftCluster.Tests.EndToEnd.Cluster;

namespace RaftCluster.Tests.EndToEnd;

/// <summary>Session reads of a table without a leader whose writes and reads need one replica.</summary>
[Long]
public sealed class LeaderlessSessionTests : ClusterTests
{
    private const string Rows = "/v1/tables/carts/rows";
    private const string Covers = "Raft-Covers";

    [Fact]
    public async Task Session_read_finds_the_write_or_says_that_it_may_not_have()
    {
        var (writer, reader, third) = (Cluster.Nodes[0], Cluster.Nodes[1], Cluster.Nodes[2]);
        var defined = await writer.Client.SendAsync(
            HttpMethod.Put,
            "/v1/tables/carts",
            """{"leaderless":{"w":1,"r":1}}"""
        );
        Assert.Equal(201, defined.Status);
        await Eventually.HoldsAsync(
            "all replicas count",
            async () => (await GetAsync($"{Rows}?consistency=session&fallback=fail")).Status == 200
        );

        for (var row = 0; row < 20; row++)
        {
            Assert.Equal(201, (await writer.Client.SendAsync(HttpMethod.Put, $"{Rows}/{row}", "{}")).Status);
            var read = await GetAsync($"{Rows}/{row}?consistency=session&fallback=fail&wait=60s");
            Assert.Equal((200, false), (read.Status, read.Headers.ContainsKey(Covers)));
        }

        Assert.Equal("some-replicas", (await GetAsync($"{Rows}/0?consistency=linearizable")).Headers[Covers]);
        third.Pause();
        await Eventually.HoldsAsync(
            "a read that does not spend its half second on the silent replica",
            async () =>
            {
                var begun = Stopwatch.GetTimestamp();
                var read = await GetAsync($"{Rows}/0?consistency=session");
                return read.Status == 200 && Stopwatch.GetElapsedTime(begun) < TimeSpan.FromMilliseconds(450);
            }
        );

        await third.KillAsync();
        foreach (var target in (string[])[$"{Rows}/0?consistency=session", $"{Rows}?consistency=session"])
        {
            var weaker = await GetAsync(target);
            Assert.Equal((200, "some-replicas"), (weaker.Status, weaker.Headers[Covers]));
            Assert.Equal("too-few-copies", (await GetAsync($"{target}&fallback=fail&wait=1s")).Code);
        }

        foreach (
            var command in (string[][])
                [
                    ["row", "get", "carts", "0"],
                    ["row", "list", "carts"],
                ]
        )
        {
            string[] words = [.. command, "--consistency", "session"];
            var warned = (await RaftctlRun.OfAsync([reader], words)).Succeeds();
            Assert.Contains("may lack writes that only other replicas have", warned.Error, StringComparison.Ordinal);
            var strict = await RaftctlRun.OfAsync([reader], [.. words, "--no-fallback", "--timeout", "1s"]);
            Assert.Equal((true, ""), (strict.ExitCode != 0, strict.Out));
        }

        Task<Answer> GetAsync(string target) => reader.Client.SendAsync(HttpMethod.Get, target, null);
    }
}
