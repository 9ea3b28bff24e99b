using System.Net;
using System.Net.Sockets;
using RaftCluster.Tests.EndToEnd.Cluster;

namespace RaftCluster.Tests.EndToEnd;

/// <summary>
/// Nodes that are all told alike, as a stateful set tells its pods, and know each other by a name: this machine's.
/// </summary>
[Long]
public sealed class NamedNodesTests
{
    [Fact]
    public async Task Named_nodes_begin_a_cluster_grow_it_and_replace_its_leader()
    {
        var name = Dns.GetHostName().ToLowerInvariant();
        Assert.SkipUnless(await LeadsHereAsync(name), $"this machine's name, {name}, does not lead to 127.0.0.1");
        var folder = Directory.CreateTempSubdirectory("raftcluster-names-").FullName;
        var settings = Enumerable
            .Range(1, 4)
            .Select(at => TestCluster.NewSettings($"n{at}", Path.Combine(folder, $"n{at}"), []))
            .Select(at =>
                at with
                {
                    Http = new($"http://{name}:{at.Http.Port}"),
                    Peer = $"{name}:{IPEndPoint.Parse(at.Peer).Port}",
                }
            )
            .ToList();
        var members = string.Join(',', settings.Take(3).Select(at => $"{at.Id}={at.Url}/{at.Peer}"));
        var nodes = settings.ConvertAll(at => new NodeProcess(
            at with
            {
                Members = members,
                Join = settings[0].Http,
                Options = ["--listen", "127.0.0.1"],
            }
        ));
        try
        {
            nodes.ForEach(node => node.Start());
            foreach (var node in nodes)
            {
                await node.ReadyAsync();
            }

            // The fourth is none of those who began the cluster, and joined it.
            Assert.Equal(201, (await nodes[3].Client.PutAsync("a", "1")).Status);
            var leader = (await nodes[3].ViewAsync())!.Leader!;
            Assert.Contains(
                $"\"leader\":{{\"id\":\"{leader}\",\"url\":\"http://{name}:",
                (await nodes[3].Client.SendAsync(HttpMethod.Get, "/v1/cluster", null)).Text,
                StringComparison.Ordinal
            );

            await nodes.Single(node => node.Id == leader).KillAsync();
            var other = nodes.First(node => node.Id != leader);
            await Eventually.HoldsAsync(
                "the others write on",
                async () => (await other.Client.PutAsync("a", "2")).Status is 200
            );
            Assert.Equal("2", (await nodes.Last(node => node.Id != leader).Client.GetAsync("a")).Text);
        }
        finally
        {
            foreach (var node in nodes)
            {
                await node.DisposeAsync();
            }

            Directory.Delete(folder, recursive: true);
        }
    }

    [Fact]
    public async Task Removed_founder_joins_again_on_an_empty_folder()
    {
        await using var cluster = await TestCluster.StartAsync(3);
        var (first, last) = (cluster.Nodes[0], cluster.Nodes[2]);
        Assert.Equal(201, (await first.Client.PutAsync("a", "1")).Status);
        await TestCluster.RemoveMemberAsync(first.Client, last.Id);
        await last.EndAsync();
        Directory.Delete(last.Settings.Data, recursive: true);

        // All nodes may be told to join through it itself: the others are asked then.
        var again = new NodeProcess(last.Settings with { Join = last.Settings.Http });
        cluster.Replace(last, again);
        again.Start();
        await again.ReadyAsync();
        Assert.Equal("1", (await again.Client.GetAsync("a")).Text);
        Assert.Contains(
            $"\"id\":\"{last.Id}\"",
            (await first.Client.SendAsync(HttpMethod.Get, "/v1/members", body: null)).Text,
            StringComparison.Ordinal
        );
    }

    private static async Task<bool> LeadsHereAsync(string name)
    {
        try
        {
            return (await Dns.GetHostAddressesAsync(name, TestContext.Current.CancellationToken)).Contains(
                IPAddress.Loopback
            );
        }
        catch (SocketException)
        {
            return false;
        }
    }
}
