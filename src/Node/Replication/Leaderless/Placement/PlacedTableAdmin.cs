using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Copies;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Counts and compares the replicas of a placed table, for the operators' commands in <see cref="ReplicaAdmin"/>.
/// </summary>
internal sealed class PlacedTableAdmin(CopyParts services, ReplicaServer server)
{
    /// <summary>This many pages are counted per frame.</summary>
    private const int PagesAtOnce = 16;

    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(50);

    /// <summary>The statistics of a member's rows of a table; null if it does not respond.</summary>
    public async Task<CopyState?> CountAsync(string node, Table table, CancellationToken stop)
    {
        var owned = new CopyState(0, 0, 0, IsComplete: true);
        var hinted = owned;
        var remaining = new Queue<PlaceRange>(Partitions.Of(table).Select(PlaceRange.Of));
        while (remaining.Count > 0)
        {
            var ranges = Enumerable
                .Range(0, Math.Min(PagesAtOnce, remaining.Count))
                .Select(_ => remaining.Dequeue())
                .ToList();
            var requests = ranges.Select(range => new CopyRequest(ReplicaRequestKind.State, range.From, 0, default));
            if (
                await server.RequestAsync(node, requests, stop, PeerChannel.CopyReads).ConfigureAwait(false)
                is not { } responses
            )
            {
                return null;
            }

            foreach (var (range, response) in ranges.Zip(responses))
            {
                var replicaSet = services.ReplicasOf(StorageKeys.PartitionOf(range.From));
                var named = replicaSet.Disks.Where((id, at) => replicaSet.Nodes[at] == node && id != 0).ToList();
                byte[] next;
                if (named.Contains(response.Disk))
                {
                    owned = owned.With(response, out next);
                }
                else
                {
                    hinted = hinted.With(response, out next);
                }

                owned = named.TrueForAll(id => id == response.Disk) ? owned : owned with { IsComplete = false };
                if (range with { From = next } is { IsEmpty: false } rest)
                {
                    remaining.Enqueue(rest);
                }
            }
        }

        return owned with
        {
            HintedRows = hinted.Rows + hinted.Deleted,
        };
    }

    /// <summary>Has the first responding owner of each partition compare it with the other responding owners.</summary>
    /// <returns>For each owner, the totals over the partitions that it has compared.</returns>
    public async Task<(string Node, Compared Result)[]> CompareAsync(Table table, CancellationToken stop)
    {
        var layout = services.Layouts.Of(table.Created);
        var ticket = services.Options.Machine.NextId();
        var layouts = layout?.Partitions ?? [];
        var all = layouts.SelectMany(one => one.Owners).Distinct().ToList();
        var responding = await FindRespondingAsync(table, all, stop).ConfigureAwait(false);
        var work = layouts.Index().ToLookup(one => one.Item.Owners.FirstOrDefault(responding.Contains));
        var results = await Task.WhenAll(
                all.Select(async disk =>
                {
                    var requests = work[disk]
                        .Select(one =>
                            PartitionJobs.Request(
                                ReplicaRequestKind.Repair,
                                StorageKeys.Partition(table.Created, one.Index),
                                ticket,
                                one.Item.Owners.Index()
                                    .Where(holder => responding.Contains(holder.Item))
                                    .Aggregate(0ul, (set, holder) => set | (1ul << holder.Index))
                            )
                        );
                    return (
                        disk.Node,
                        Result: responding.Contains(disk)
                            ? await PollJobsAsync(table, disk, [.. requests], responding, stop).ConfigureAwait(false)
                            : default
                    );
                })
            )
            .ConfigureAwait(false);
        return
        [
            .. results
                .GroupBy(one => one.Node, one => one.Result)
                .OrderBy(node => node.Key, StringComparer.Ordinal)
                .Select(node => (node.Key, node.Aggregate((total, one) => total.With(one)))),
        ];
    }

    /// <summary>Sends this node's layout to some disks, and returns those that respond.</summary>
    public async Task<HashSet<Disk>> FindRespondingAsync(Table table, IEnumerable<Disk> disks, CancellationToken stop)
    {
        CopyRequest[] fence = [services.Layouts.FenceRequest(table.Created)];
        var responses = await Task.WhenAll(
                disks.Select(async disk =>
                    (
                        Disk: disk,
                        Told: await server
                            .RequestAsync(disk.Node, fence, stop, PeerChannel.CopyReads)
                            .ConfigureAwait(false)
                    )
                )
            )
            .ConfigureAwait(false);
        return [.. responses.Where(one => one.Told?[0].Disk == one.Disk.Id).Select(one => one.Disk)];
    }

    private async Task<Compared> PollJobsAsync(
        Table table,
        Disk disk,
        List<CopyRequest> remaining,
        HashSet<Disk> responding,
        CancellationToken stop
    )
    {
        var total = new Compared(0, 0, 0, IsFinished: true, Completeness.Complete);
        for (var polls = 1; remaining.Count > 0; polls++)
        {
            await Task.Delay(_pause, services.Time, stop).ConfigureAwait(false);
            var responses = await server
                .RequestAsync(disk.Node, remaining, stop, PeerChannel.CopyReads)
                .ConfigureAwait(false);

            // Without this check, a job whose other owner has stopped responding would be retried forever.
            if (
                responses is null
                || (
                    polls % 40 == 0
                    && (await FindRespondingAsync(table, responding, stop).ConfigureAwait(false)).Count
                        < responding.Count
                )
            )
            {
                return total with { IsFinished = false };
            }

            var results = Array.ConvertAll(responses, PartitionJobs.ResultOf);
            total = results.OfType<Compared>().Aggregate(total, (before, one) => before.With(one));
            remaining = [.. remaining.Where((_, at) => results[at] is null)];
        }

        return total;
    }
}
