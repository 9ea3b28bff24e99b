using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Tests.Node.Features.Documents;
using RaftCluster.Tests.Node.Features.Etcd;

namespace RaftCluster.Tests.Node.Api.Access;

/// <summary>Readers that scan the history of changes.</summary>
public sealed class HistoryScanTests : LimitedPair
{
    [Theory]
    [InlineData("from=0")]
    [InlineData("from=1")]
    [InlineData("watch")]
    [InlineData("document")]
    public async Task Backlog_of_one_caller_delays_only_that_caller(string reader)
    {
        await Leader.DoAsync("PUT /v1/kv/a x");
        await Leader.DoAsync("PUT /v1/tables/notes {}");
        var token = await TokenAsync("");
        var hub = Leader.Node.Feeds;
        var running = new List<IDisposable>();
        while (running.Count < Math.Max(1, Environment.ProcessorCount / 2))
        {
            running.Add(await hub.AcquirePermitAsync("other", Cancellation));
        }

        // The reader queues behind this backlog of its caller, and the next caller does not.
        var backlog = Enumerable.Range(0, 3).Select(_ => hub.AcquirePermitAsync("web", Cancellation).AsTask()).ToList();
        var reading = ReadAsync(reader, token);
        await Eventually.HoldsAsync("the reader waits", () => hub.WaitingReaders == 4);
        var others = Enumerable.Range(0, 2).Select(_ => hub.AcquirePermitAsync("bob", Cancellation).AsTask()).ToList();

        var last = running[0];
        for (var turn = 0; turn < 5; turn++)
        {
            last.Dispose();
            var next = await Task.WhenAny(backlog.Concat(others));
            last = await next;
            _ = backlog.Remove(next) || others.Remove(next);
            Assert.Equal(5 - turn, hub.WaitingReaders);
            Assert.True(turn < 3 || others.Count == 0, "the callers alternate");
        }

        running[0] = last;
        running.ForEach(permit => permit.Dispose());
        await reading;
    }

    [Fact, Long]
    public async Task Long_poll_beyond_readBytes_returns_how_far_it_has_scanned()
    {
        // One slice scans about 130,000 changes.
        var puts = string.Join(',', Enumerable.Range(0, 1000).Select(at => $"{{'op':'put','key':'k{at}','value':''}}"));
        for (var count = 0; count < 140; count++)
        {
            await Leader.DoAsync($"POST /v1/txn {{'then':[{puts}]}}");
        }

        await Leader.DoAsync("PUT /v1/kv/mine x");
        var token = await TokenAsync("'readBytes':1000000");

        var first = (await PollAsync("from=1&prefix=mine", token)).Json;
        Clock.Advance(TimeSpan.FromMinutes(1));
        var second = (await PollAsync($"from={first.GetProperty("next")}&prefix=mine", token)).Json;

        Assert.Equal(0, first.GetProperty("events").GetArrayLength());
        Assert.Equal(1, second.GetProperty("events").GetArrayLength());
    }

    private Task<Http.Answer> PollAsync(string query, string token) =>
        Leader.Node.GetAsync($"/v1/changes?{query}", $"Authorization: Bearer {token}", "Accept: application/json");

    private async Task ReadAsync(string reader, string token)
    {
        if (reader == "document")
        {
            using var editor = await TestEditor.OpenAsync(Leader.Node, token: token);
        }
        else if (reader == "watch")
        {
            var watch = new WatchCreateRequest { Key = Features.Etcd.Requests.Text("a"), StartRevision = 1 };
            await using var stream = await new EtcdClient(Leader.Node, ("token", token)).WatchAsync(watch);
            Assert.Single((await stream.ReadAsync<WatchResponse>()).Events);
        }
        else
        {
            Assert.Equal(200, (await PollAsync(reader, token)).Status);
        }
    }
}
