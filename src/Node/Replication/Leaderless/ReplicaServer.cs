using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Serves the requests to this node's replica of the tables without a leader. They arrive in frames (batches) from
/// other nodes, or directly from this node. All writes of a frame are applied together, and share one sync. This file
/// handles frames; <c>ReplicaServer.Requests.cs</c> has the single kinds of requests.
/// </summary>
/// <param name="antiEntropy">Knows which comparisons have finished.</param>
/// <param name="transition">Prepares for gaining or losing the vote.</param>
/// <param name="delivery">Knows whether this node has rows that the voters may lack.</param>
/// <param name="jobs">Fills and compares partitions.</param>
/// <param name="wakeMaintenance">Starts the comparisons that are due.</param>
internal sealed partial class ReplicaServer(
    LeaderlessServices services,
    AntiEntropy antiEntropy,
    VoteTransition transition,
    LearnerDelivery delivery,
    PartitionJobs jobs,
    Action wakeMaintenance
)
{
    /// <summary>
    /// The maximum bytes of records in one response frame. Another node's <c>ReplicaQueue</c> repeats the requests that
    /// don't fit. This node's own requests have the same limit, and <c>RequestAsync</c> returns null beyond it.
    /// </summary>
    private const long MaxResponseBytes = 2 << 20;

    /// <summary>Serves a frame from another node.</summary>
    public async ValueTask<byte[]> RespondAsync(ReadOnlyMemory<byte> body)
    {
        var (senderState, requests) = ReplicaFrames.DecodeRequests(body);

        // A frame starts with its sender's gossip state (the members and sweeps that it knows) and identity. The guard
        // throws if they show that this folder must not serve, as one from before a recovery.
        var sender = await services.Guard.ReceiveAsync(senderState);
        var responses = await ServeAsync(requests, TablesThatAbandoned(sender, senderState));

        // Encode the gossip state only now, after the writes. If the members changed meanwhile, a comparison for that
        // change may have scanned past these rows before they were written. The sender then learns of the change from
        // this response, and repeats its write with the new members.
        var frame = ReplicaFrames.EncodeResponses(services.Guard.EncodeFor(sender?.Node), responses);

        // Remember the sender's new mark (how far it has written) only now. The response had to carry its previous
        // mark, by which the sender detects that its folder was rolled back.
        services.Guard.RememberMark(sender);
        return frame;
    }

    /// <summary>Sends requests to any node's replica, including this node's.</summary>
    /// <returns>The responses; null if one is missing or is a rejection.</returns>
    /// <remarks>
    /// Without <paramref name="keepsRecords"/>, the records that another node returns are cut to their first byte to
    /// save memory, so they only show whether it had one.
    /// </remarks>
    public async Task<ReplicaResponse[]?> RequestAsync(
        string node,
        IEnumerable<ReplicaRequest> requests,
        CancellationToken stop,
        PeerChannel channel = PeerChannel.CopyComparisons,
        bool keepsRecords = true
    )
    {
        if (node != services.Options.Node)
        {
            return await services.Peers.RequestAllAsync(node, requests, stop, channel, keepsRecords);
        }

        // A folder from before a recovery serves nothing until this node knows which of its tables still exist.
        if (services.Gossip.FormerHistory is not null)
        {
            return null;
        }

        // The sender is this disk, which IsBlocked checks already.
        var responses = await ServeAsync([.. requests], abandonedTables: []);

        // Callers check which disk has responded. These responses came in no frame, so add this disk's id here.
        return Array.TrueForAll(responses, response => response.IsAccepted)
            ? Array.ConvertAll(responses, response => response with { Disk = services.Local.Open().Origin })
            : null;
    }

    /// <summary>
    /// The tables that have continued without the sender's disk (<c>--accept-loss</c>), although its gossip state does
    /// not show that yet. Its rows must stay out of them, because they may have been deleted meanwhile.
    /// </summary>
    private long[] TablesThatAbandoned(FrameSender? sender, ReadOnlyMemory<byte> senderState)
    {
        // A release before 0.4.0 does not identify itself, so it can't be checked. Losses lists all abandoned disks.
        if (sender is null || services.Gossip.State.Losses.IsEmpty)
        {
            return [];
        }

        return services.Abandoned.TablesUnknownTo(sender.Node, services.Guard.GossipStateOf(senderState));
    }

    /// <summary>
    /// Whether a table has abandoned this node's own disk, and the node has yet to move its rows of it to a file. Until
    /// then it rejects the table's requests. It also rejects all pings, which holds up the tombstone sweeps. If they
    /// advanced, the gossip state would stop listing the abandoned disk before its rows were moved.
    /// </summary>
    private bool IsBlocked(ReplicaRequestKind kind, long table) =>
        kind == ReplicaRequestKind.Ping ? services.Abandoned.BlocksAny : services.Abandoned.Blocks(table);

    /// <summary>
    /// Serves requests in three steps: it responds to queries and collects the writes, applies those with one sync, and
    /// finally serves the layout and disk requests. <paramref name="abandonedTables"/> lists the tables that have
    /// abandoned the sender's disk.
    /// </summary>
    private async ValueTask<ReplicaResponse[]> ServeAsync(ReplicaRequest[] requests, long[] abandonedTables)
    {
        // Store the received gossip state first. A tombstone sweep takes a response as proof that it is on this disk.
        await services.Gossip.PersistAsync();
        var responses = new ReplicaResponse[requests.Length];
        var writes = new List<ReplicaWrite>();
        var merges = new List<(int At, IncomingMerge Merge)>();
        var responseBytes = 0L;
        for (var at = 0; at < requests.Length; at++)
        {
            var request = requests[at];
            var table = StorageKeys.TableOf(request.StorageKey);
            if (request.Kind is ReplicaRequestKind.Layout or ReplicaRequestKind.Disk)
            {
                // These are served last, by RespondWithLayoutsAndDisk.
#if CHAOS
                // For a deliberate bug of the chaos tests, which keeps this response from before the sync.
                responses[at] = request.Kind == ReplicaRequestKind.Layout ? services.Layouts.Respond(request) : default;
#endif
                continue;
            }

            if (services.Tables.IsDropped(table))
            {
                // Store the drop first, so that the replica still rejects the table after a restart.
                await services.Local.PersistDropAsync(table);
                responses[at] = ReplicaResponse.Reject(ReplicaRejection.TableDropped);
                continue;
            }

            if (IsBlocked(request.Kind, table) || abandonedTables.Contains(table))
            {
                responses[at] = ReplicaResponse.Reject(ReplicaRejection.NotYet);
                continue;
            }

            var replica = await services.Local.OpenAsync(table);
            if (request.Kind == ReplicaRequestKind.Write)
            {
                // The merge runs below, with all other writes.
                var merge = services.PrepareMerge(request);
                merges.Add((at, merge));
                writes.Add(merge.Write);
                continue;
            }

            if (request.Kind == ReplicaRequestKind.Forget)
            {
                // A sweep removes a tombstone, unless the row has changed. The response is the same either way.
                responses[at] = ReplicaResponse.Stored;
                writes.Add(Forget(request.StorageKey, hash: request.Argument));
                continue;
            }

            // The remaining kinds are queries, whose responses take up space in the frame.
            if (responseBytes > MaxResponseBytes)
            {
                responses[at] = ReplicaResponse.Reject(ReplicaRejection.FrameFull);
                continue;
            }

            // The completeness tells the sender whether this response counts for a read. Take it first: a refill could
            // finish in between, and a row that was still missing would seem absent from a complete replica.
            var completeness = replica.Tables.CompletenessOf(StorageKeys.PartitionOf(request.StorageKey));
            var response =
                request.Kind == ReplicaRequestKind.Read
                    ? Read(replica, request)
                    : await ServeQueryAsync(replica, table, request);
            responses[at] = FitIntoFrame(response with { Completeness = completeness }, responseBytes);

            // A response that did not fit counts too, so the later queries are rejected without being served.
            responseBytes += response.Record.Length;
        }

        await services.Local.Open().ApplyAsync(writes);

        // The response to a write is known only after its record was merged with the stored one.
        foreach (var (at, merge) in merges)
        {
            responses[at] = merge.Response;
        }

        RespondWithLayoutsAndDisk(requests, responses);
        return responses;
    }

    /// <summary>Replaces a response that would overfill the frame by a rejection. The first one always fits.</summary>
    private static ReplicaResponse FitIntoFrame(in ReplicaResponse response, long usedBytes) =>
        usedBytes > 0 && usedBytes + response.Record.Length > MaxResponseBytes
            ? ReplicaResponse.Reject(ReplicaRejection.FrameFull)
            : response;

    /// <summary>
    /// Serves the requests for a layout (the owners of a placed table's partitions) and for this disk's id. This runs
    /// after the sync. A partition may have started to move meanwhile, and its new owner may have copied the rows
    /// before these writes. The sender must then learn of the move, so that it also writes to the new owner.
    /// </summary>
    private void RespondWithLayoutsAndDisk(ReplicaRequest[] requests, ReplicaResponse[] responses)
    {
        for (var at = 0; at < requests.Length; at++)
        {
#if CHAOS
            if (responses[at].IsAccepted && StateMachine.Mutant.Is(StateMachine.PlacementMutants.StepBeforeSync))
            {
                continue;
            }
#endif
            if (requests[at].Kind == ReplicaRequestKind.Layout)
            {
                responses[at] = services.Layouts.Respond(requests[at]);
            }
            else if (requests[at].Kind == ReplicaRequestKind.Disk)
            {
                responses[at] = DescribeDisk().ToResponse();
            }
        }
    }

    /// <summary>What the leader needs to know of this node to place partitions on it.</summary>
    private DiskReply DescribeDisk()
    {
        // The replica's origin is also the id of its disk. A node without a zone forms its own, named after the node.
        var options = services.Options;
        return new DiskReply(
            Id: services.Local.Open().Origin,
            options.Weight,
            options.IsDiskLow(),
            options.Zone ?? options.Node
        );
    }
}
