using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <content>
/// The class caches each placed table's layout: the disks that own each of its partitions. This part passes layouts
/// between nodes, because a node's Raft log may be behind. Such a node would otherwise keep writing to a partition's
/// former owners, where no read finds the rows. <c>Find</c> and <c>Of</c> return a table's cached layout, and
/// <c>Learn</c> adopts a newer one.
/// <para>
/// Nodes send their requests in batches (frames), and every frame also asks for newer layouts. For example, A has
/// version 4 of a layout, and sends a write to B, which has version 5:
/// </para>
/// <list type="number">
/// <item>A appends "I have version 4" to the frame (<see cref="AddLayoutRequests"/>).</item>
/// <item>B stores the write, and responds with its disk id and version 5 (<see cref="Respond"/>).</item>
/// <item>A adopts that layout (<see cref="ReceiveLayouts"/>). If the row has new owners, A repeats the write.</item>
/// </list>
/// </content>
internal sealed partial class LayoutCache
{
    /// <summary>
    /// Appends a layout request for each placed table in a frame that <c>ReplicaQueue</c> is about to send. The
    /// receiver serves it after the frame's writes are on disk, so the sender learns of any move that started before.
    /// </summary>
    public void AddLayoutRequests(List<ReplicaRequest> requests)
    {
        HashSet<long>? tables = null;
        var originalCount = requests.Count;
        for (var at = 0; at < originalCount; at++)
        {
            var partition = StorageKeys.PartitionOf(requests[at].StorageKey);
            if (!StorageKeys.IsPlaced(partition))
            {
                continue;
            }

            var table = StorageKeys.TableOf(partition);
            tables ??= [];
            if (tables.Add(table))
            {
                var cachedVersion = (ulong)(Of(table)?.Version ?? 0);
                requests.Add(
                    ReplicaRequest.ForTable(ReplicaRequestKind.Layout, partition) with
                    {
                        Argument = cachedVersion,
                    }
                );
            }
        }
    }

    /// <summary>Serves a layout request: <c>disk:u64, [the layout, if it is newer]</c>.</summary>
    public ReplicaResponse Respond(in ReplicaRequest request)
    {
        var cached = Find(StorageKeys.TableOf(request.StorageKey));
        // The argument is the version of the layout that the sender has; 0 for none.
        var newer = cached?.Layout.Version > (long)request.Argument ? cached.Encoded : [];
#if CHAOS
        newer = StateMachine.Mutant.Is(StateMachine.PlacementMutants.IgnoreNewerStep) ? [] : newer;
#endif
        return ReplicaResponse.WithRecord((byte[])[.. BitConverter.GetBytes(LocalDisk.Id), .. newer]);
    }

    /// <summary>
    /// Processes the responses to the added layout requests, and tags the other responses with the disk that sent them.
    /// A quorum counts a response only if that is the disk which the layout names.
    /// </summary>
    /// <param name="requests">All requests of the frame.</param>
    /// <param name="first">The index of the first added request.</param>
    public void ReceiveLayouts(List<ReplicaRequest> requests, ReplicaResponse[] responses, int first)
    {
        var hasLayoutRequests = first != requests.Count;
        if (!hasLayoutRequests)
        {
            return;
        }

        for (var at = first; at < requests.Count; at++)
        {
            // Each response has the disk's id, and a layout only if that is newer than this node's.
            if (responses[at].Record.Length > sizeof(ulong))
            {
                Learn(StorageKeys.TableOf(requests[at].StorageKey), responses[at].Record.Span[sizeof(ulong)..]);
            }
        }

        // One node has sent all responses of the frame, so any of these has its disk id.
        var disk = BitConverter.ToUInt64(responses[first].Record.Span);
        for (var at = 0; at < first; at++)
        {
            responses[at] = responses[at] with { Disk = disk };
        }
    }

    /// <summary>
    /// Builds the request that makes another replica store this node's layout and finish its pending writes. This is
    /// called a fence. Afterwards the replica reports this layout with every response, so a node that still writes
    /// under an older layout learns of the new owners, and repeats its write with them.
    /// </summary>
    public ReplicaRequest FenceRequest(long table) =>
        new(
            ReplicaRequestKind.Fence,
            // The storage key only names the table, so its first partition and an empty row key will do.
            StorageKeys.Of(StorageKeys.Partition(table, number: 0), []),
            Argument: 0,
            Record: Find(table)?.Encoded
        );
}
