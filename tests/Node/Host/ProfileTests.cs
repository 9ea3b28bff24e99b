using System.Globalization;
using RaftCluster.Tests.Node.Http;
using RaftCluster.Tests.Node.Tasks;
using RaftCluster.Tests.StateMachine;
using ExitCode = RaftCluster.Node.ExitCode;

namespace RaftCluster.Tests.Node.Host;

/// <summary>Whole nodes with <c>--profile production</c> or <c>--first-start never</c>.</summary>
public sealed class ProfileTests
{
    private const string Profile = "--profile production";

    [Fact, Long]
    public async Task Start_from_a_disk_snapshot_repeats_no_fence_or_key()
    {
        using var folder = new TemporaryFolder();
        var (self, data, snapshot) = (TestNode.Members(1)[0], folder.Sub("data"), folder.Sub("snapshot"));
        await IssueAsync(data, "first");
        foreach (var file in Directory.GetFiles(data, "*", SearchOption.AllDirectories))
        {
            var copy = new FileInfo(Path.Combine(snapshot, Path.GetRelativePath(data, file)));
            copy.Directory!.Create();
            File.Copy(file, copy.FullName);
        }

        var lost = await IssueAsync(data, "second");
        var later = await IssueAsync(snapshot, "second");

        Assert.InRange(later.Min(), lost.Max() + 1, 1L << 53);

        async Task<long[]> IssueAsync(string directory, string name)
        {
            await using var node = new HostedNode(faults: null, self, Profile, directory);
            var held = await node.DoAsync($"PUT /v1/locks/{name}?owner=me");
            await node.DoAsync("PUT /v1/tables/t {'key':'revision'}");
            var key = (await node.DoAsync("POST /v1/tables/t/rows {}")).Json.GetProperty("key").GetString()!;
            return [held.Json.GetProperty("fence").GetInt64(), long.Parse(key, CultureInfo.InvariantCulture)];
        }
    }

    [Fact]
    public async Task Fence_of_an_earlier_leader_is_still_a_place_in_the_feed()
    {
        using var folder = new TemporaryFolder();
        var self = TestNode.Members(1)[0];
        long fence;
        await using (var first = new HostedNode(faults: null, self, Profile, folder.Sub("data")))
        {
            fence = (await first.DoAsync("PUT /v1/locks/a?owner=me&ttl=1h")).Json.GetProperty("fence").GetInt64();
        }

        await using var node = new HostedNode(faults: null, self, $"{Profile} --first-start never", folder.Sub("data"));
        await node.DoAsync("DELETE /v1/locks/a?owner=me");
        var next = await node.DoAsync("PUT /v1/locks/b?owner=me&ttl=1h");

        Assert.InRange(next.Json.GetProperty("fence").GetInt64(), fence + 100, 1L << 53);
        using var http = new HttpClient { BaseAddress = self.Url };
        using var feed = await FeedReader.OpenAsync(http, $"?table=$locks&prefix=a&from={fence + 1}");
        Assert.Contains("delete $locks/a", Assert.Single(await feed.TakeAsync(1)), StringComparison.Ordinal);
    }

    [Fact, Long]
    public async Task Lease_takes_a_thousand_kubernetes_events_with_the_longest_names()
    {
        await using var node = new HostedNode(faults: null, TestNode.Members(1)[0], Profile);
        await node.DoAsync("POST /v3/lease/grant {'ID':7,'TTL':3600}");
        foreach (var events in Enumerable.Range(0, 1000).Chunk(100))
        {
            var puts =
                from number in events
                let key = Entries.Bytes($"/registry/events/{new string('n', 63)}/{number, 253}")
                select $"{{'request_put':{{'key':'{Convert.ToBase64String(key)}','lease':7}}}}";
            var done = await node.UntilAsync($"POST /v3/kv/txn {{'success':[{string.Join(',', puts)}]}}", _ => true);
            Assert.Equal(200, done.Status);
        }
    }

    [Fact]
    public async Task First_start_never_stops_an_empty_single_node()
    {
        await using var node = new HostedNode(faults: null, TestNode.Members(1)[0], "--first-start never");

        Assert.Equal(ExitCode.DataFolder, await node.Exited);
    }

    [Fact, Long]
    public async Task First_start_never_joins_through_the_other_members()
    {
        var members = TestNode.Members(2);
        var list = string.Join(',', members.Select(member => $"{member.Id}={member.Url}{member.Peer}"));
        await using var first = new HostedNode(faults: null, members[0], Profile);
        await first.DoAsync("PUT /v1/kv/order paid");

        await using var empty = new HostedNode(faults: null, members[1], $"--first-start never --members {list}");

        Assert.Equal("paid", (await empty.DoAsync("GET /v1/kv/order")).Text);
    }
}
