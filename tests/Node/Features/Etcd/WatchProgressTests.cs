using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Tests.Node.Http;
using static RaftCluster.Tests.Node.Features.Etcd.Requests;

namespace RaftCluster.Tests.Node.Features.Etcd;

/// <summary>How far a watch is: what it is told, and what a compaction may take from it.</summary>
public sealed class WatchProgressTests
{
    [Fact]
    public async Task A_compaction_takes_nothing_from_watches_that_kept_up()
    {
        var (leader, follower) = await TestNode.PairAsync();
        await using (leader)
        await using (follower)
        {
            var client = new EtcdClient(leader);
            await client.CallAsync<PutResponse>("KV/Put", Put("busy"));
            await using var busy = await new EtcdClient(follower).WatchAsync(
                new WatchCreateRequest { Key = Text("busy"), PrevKv = true }
            );
            await using var idle = await new EtcdClient(follower).WatchAsync(
                new WatchCreateRequest { Key = Text("idle") }
            );
            Assert.Equal((1, 1), (await ProgressAsync(busy), await ProgressAsync(idle)));

            follower.Consensus.IsCutOff = true;
            for (var put = 0; put < 300; put++)
            {
                await client.CallAsync<PutResponse>("KV/Put", Put("busy", 2000));
            }

            await client.CallAsync<CompactionResponse>("KV/Compact", new CompactionRequest { Revision = 301 });

            // Without a turn the busy watch can't read on, so the compaction certainly overtakes it.
            var turns = new List<IDisposable>();
            while (turns.Count < Math.Max(1, Environment.ProcessorCount / 2))
            {
                turns.Add(await follower.Feeds.AcquirePermitAsync(null, TestContext.Current.CancellationToken));
            }

            follower.Consensus.Reconnect();
            follower.Store.SweepHistory(long.MaxValue, TestContext.Current.CancellationToken);
            turns.ForEach(turn => turn.Dispose());

            for (var next = 2L; next <= 301; )
            {
                var answer = await busy.ReadAsync<WatchResponse>();
                Assert.False(answer.Canceled);
                Assert.All(
                    answer.Events,
                    change => Assert.Equal((next - 1, next++), (change.PrevKv.ModRevision, change.Kv.ModRevision))
                );
            }

            Assert.Equal(301, await ProgressAsync(idle));
            await using var late = await new EtcdClient(follower).WatchAsync(
                new WatchCreateRequest { Key = Text("busy"), StartRevision = 2 }
            );
            Assert.Equal(301, (await late.ReadAsync<WatchResponse>()).CompactRevision);
        }
    }

    [Fact]
    public async Task No_progress_is_told_before_a_watchs_start()
    {
        await using var node = await TestNode.LeaderAsync(options =>
            options with
            {
                FeedProgress = TimeSpan.FromMilliseconds(20),
            }
        );
        var client = new EtcdClient(node);
        await client.FillAsync(2, 1);
        await using var stream = await client.WatchAsync(
            new WatchCreateRequest
            {
                Key = Text("f"),
                StartRevision = 6,
                ProgressNotify = true,
            }
        );
        await stream.SendAsync(new WatchRequest { ProgressRequest = new WatchProgressRequest() });
        await stream.SendAsync(
            new WatchRequest
            {
                CreateRequest = new WatchCreateRequest { Key = Text("g"), ProgressNotify = true },
            }
        );

        // The second watch hears its progress three times, and the first nothing meanwhile.
        for (var count = 0; count < 4; count++)
        {
            Assert.Equal(1, (await stream.ReadAsync<WatchResponse>()).WatchId);
        }

        await client.FillAsync(3, 1);
        var answer = await stream.ReadAsync<WatchResponse>();
        while (answer.WatchId == 1)
        {
            answer = await stream.ReadAsync<WatchResponse>();
        }

        Assert.Equal((0, 5), (answer.WatchId, answer.Header.Revision));
    }

    private static async Task<long> ProgressAsync(EtcdTestStream stream)
    {
        await stream.SendAsync(new WatchRequest { ProgressRequest = new WatchProgressRequest() });
        var answer = await stream.ReadAsync<WatchResponse>();
        Assert.Equal((-1, false), (answer.WatchId, answer.Canceled));
        return answer.Header.Revision;
    }
}
