using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Serves the requests to this node's replica of the tables without a leader. They arrive in frames (batches) from
/// other nodes, or directly from this node. All writes of a frame are applied together, and share one sync. This file
/// handles frames; <c>ReplicaServer.Requests.cs</c> has the single kinds of requests.
/// </summary>
/// <remarks>
/// With <c>--accept-loss</c>, an operator lets a table continue without a disk: the table abandons it. That disk's rows
/// may have been deleted since. So the table's requests are rejected if it has abandoned this disk, or the sender's.
/// </remarks>
/// <param name="antiEntropy">Knows which comparisons have finished.</param>
/// <param name="learnerDelivery">Knows whether this node has rows that the voters may lack.</param>
/// <param name="wakeMaintenance">Starts the comparisons that are due.</param>
internal sealed partial class ReplicaServer(
    LeaderlessServices services,
    AntiEntropy antiEntropy,
    VoteTransition voteTransition,
    LearnerDelivery learnerDelivery,
    PartitionJobs partitionJobs,
    Action wakeMaintenance
)
{
    /// <summary>
    /// The maximum bytes of records in one response frame. Another node's <c>ReplicaQueue</c> repeats the requests that
    /// don't fit. This node's own requests have the same limit, and <c>RequestAsync</c> returns null beyond it.
    /// </summary>
    private const long MaxResponseBytes = 2 << 20;

    public async ValueTask<byte[]> RespondAsync(ReadOnlyMemory<byte> body)
    {
        var (senderState, requests) = ReplicaFrames.DecodeRequests(body);

        // A frame starts with what its sender knows of the members and the tombstone sweeps (its gossip state), and
        // with its identity. FolderGuard throws if those show that this node's rows are unusable, as after a recovery.
        var sender = await services.Guard.ReceiveAsync(senderState);
        var responses = await ServeAsync(requests, TablesThatAbandoned(sender, senderState));

        // Encode the gossip state only now, after the writes. Suppose that a voter was added meanwhile, and copied this
        // replica's rows just before these were written. The sender then learns of the new voter from this response,
        // and repeats its write with the new members.
        var frame = ReplicaFrames.EncodeResponses(services.Guard.EncodeFor(sender.Node), responses);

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

        var responses = await ServeAsync([.. requests], closedToSender: []);

        // Callers check the id of the responding disk, to notice a node that has lost its rows. For another node,
        // ReplicaQueue adds that id. This node's is its replica's Origin.
        return Array.TrueForAll(responses, response => response.IsAccepted)
            ? Array.ConvertAll(responses, response => response with { Disk = services.Local.Open().Origin })
            : null;
    }

    /// <summary>
    /// The tables that have abandoned the sender's disk, although its gossip state shows that it does not know yet.
    /// </summary>
    private long[] TablesThatAbandoned(FrameSender sender, ReadOnlyMemory<byte> senderState)
    {
        // Losses lists all abandoned disks.
        if (services.Gossip.State.Losses.IsEmpty)
        {
            return [];
        }

        return services.Abandoned.TablesWithLossUnknownTo(sender.Node, services.Guard.GossipStateOf(senderState));
    }

    /// <summary>
    /// Whether a table has abandoned this node's own disk, and the node has yet to move its old rows to a file. Until
    /// then it rejects that table's requests. It also rejects the pings for any table. A tombstone sweep needs a ping
    /// of every member, so sweeps pause. If they went on, the cluster would soon discard its list of abandoned disks,
    /// and this node might never set the rows aside.
    /// </summary>
    private bool IsOwnDiskAbandoned(ReplicaRequestKind kind, long table) =>
        kind == ReplicaRequestKind.Ping ? services.Abandoned.BlocksAny : services.Abandoned.Blocks(table);

    /// <summary>
    /// Serves requests in three steps: it responds to queries and collects the writes, applies those with one sync, and
    /// finally serves the layout and disk requests.
    /// </summary>
    /// <param name="closedToSender">The tables that have abandoned the sender's disk.</param>
    private async ValueTask<ReplicaResponse[]> ServeAsync(ReplicaRequest[] requests, long[] closedToSender)
    {
        // Store the received gossip state first, because a sweep takes any response as proof that the state is on disk.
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

            if (IsOwnDiskAbandoned(request.Kind, table) || closedToSender.Contains(table))
            {
                responses[at] = ReplicaResponse.Reject(ReplicaRejection.NotYet);
                continue;
            }

            var replica = await services.Local.OpenAsync(table);
            if (request.Kind == ReplicaRequestKind.Write)
            {
                var merge = services.PrepareMerge(request);
                merges.Add((at, merge));
                writes.Add(merge.Write);
            }
            else if (request.Kind == ReplicaRequestKind.Forget)
            {
                // A sweep removes a tombstone, unless the row has changed. The response is the same either way.
                responses[at] = ReplicaResponse.Stored;
                writes.Add(RemoveTombstone(request.StorageKey, hash: request.Argument));
            }
            else if (responseBytes > MaxResponseBytes)
            {
                responses[at] = ReplicaResponse.Reject(ReplicaRejection.FrameFull);
            }
            else
            {
                // A response that does not fit counts too, so the later queries are rejected without being served.
                var response = await ServeWithCompletenessAsync(replica, table, request);
                responses[at] = FitIntoFrame(response, responseBytes);
                responseBytes += response.Record.Length;
            }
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

    /// <summary>Serves a query, and tells the sender whether this replica may have lost rows of the table.</summary>
    private async ValueTask<ReplicaResponse> ServeWithCompletenessAsync(
        LocalReplica replica,
        long table,
        ReplicaRequest request
    )
    {
        // Read the completeness before the row. Otherwise a refill could finish in between, and a row that was still
        // missing would seem absent from a complete replica.
        var completeness = replica.Tables.CompletenessOf(StorageKeys.PartitionOf(request.StorageKey));
        var response =
            request.Kind == ReplicaRequestKind.Read
                ? Read(replica, request)
                : await ServeQueryAsync(replica, table, request);
        return response with { Completeness = completeness };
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
