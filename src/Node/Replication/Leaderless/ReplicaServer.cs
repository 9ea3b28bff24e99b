using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Storage.Replicas;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Serves the requests to this node's replica of the tables without a leader. They arrive in frames from other nodes,
/// or directly from this node. All writes of a frame are applied together, and share one sync.
/// </summary>
/// <param name="services">The shared services.</param>
/// <param name="antiEntropy">Knows which comparisons have finished.</param>
/// <param name="transition">Prepares for gaining or losing the vote.</param>
/// <param name="delivery">Knows whether this node has rows that the voters may lack.</param>
/// <param name="jobs">Fills and compares partitions.</param>
/// <param name="wakeMaintenance">Starts the comparisons that are due.</param>
internal sealed class ReplicaServer(
    LeaderlessServices services,
    AntiEntropy antiEntropy,
    VoteTransition transition,
    LearnerDelivery delivery,
    PartitionJobs jobs,
    Action wakeMaintenance
)
{
    /// <summary>
    /// The maximum bytes of records in one response frame. The sender repeats the requests that don't fit.
    /// </summary>
    private const long MaxResponseBytes = 2 << 20;

    /// <summary>Serves a frame from another node.</summary>
    public async ValueTask<byte[]> RespondAsync(ReadOnlyMemory<byte> body)
    {
        var (gossipState, requests) = ReplicaFrames.DecodeRequests(body);
        // Check the sender's history, and that this node's folder was not rolled back, before anything is served.
        var sender = await services.Guard.ReceiveAsync(gossipState).ConfigureAwait(false);
        // A sender whose disk was abandoned may not know that yet, and its rows must stay out of those tables.
        var abandonedTables =
            sender is null || services.Gossip.State.Losses.IsEmpty
                ? []
                : services.Abandoned.TablesUnknownTo(sender.Node, services.Guard.GossipStateOf(gossipState));
        var responses = await RespondAsync(requests, abandonedTables).ConfigureAwait(false);
        // Encode the gossip state only now, after the writes. If the members changed meanwhile, a comparison for that
        // change may have scanned past these rows before they were written. The sender then learns of the change from
        // this response, and repeats its write with the new members.
        var frame = ReplicaFrames.EncodeResponses(services.Guard.EncodeFor(sender?.Node), responses);
        // Remember the sender's new mark only now. The response had to carry its previous mark, by which the sender
        // detects that its folder was rolled back.
        services.Guard.RememberMark(sender);
        return frame;
    }

    /// <summary>Sends requests to any node's replica, including this node's.</summary>
    /// <returns>The responses; null if one is missing or is a rejection.</returns>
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
            return await services
                .Peers.RequestAllAsync(node, requests, stop, channel, keepsRecords)
                .ConfigureAwait(false);
        }

        // A folder from before a recovery serves nothing until it is adopted.
        if (services.Gossip.FormerHistory is not null)
        {
            return null;
        }

        var responses = await RespondAsync([.. requests], abandonedTables: []).ConfigureAwait(false);
        return Array.TrueForAll(responses, response => response.IsAccepted)
            ? Array.ConvertAll(responses, response => response with { Disk = services.Local.Open().Origin })
            : null;
    }

    /// <summary>
    /// Whether a request must wait until this node has set aside its rows of a table that abandoned its disk. Any such
    /// table blocks a ping: otherwise a tombstone sweep would advance, and the loss would be forgotten.
    /// </summary>
    private bool IsBlocked(ReplicaRequestKind kind, long table) =>
        kind == ReplicaRequestKind.Ping ? services.Abandoned.BlocksAny : services.Abandoned.Blocks(table);

    /// <summary>
    /// Serves requests in three steps: it responds to queries and collects the writes, applies those with one sync, and
    /// finally serves the layout and disk requests. <paramref name="abandonedTables"/> lists the tables that have
    /// abandoned the sender's disk.
    /// </summary>
    private async ValueTask<ReplicaResponse[]> RespondAsync(ReplicaRequest[] requests, long[] abandonedTables)
    {
        // The sender may rely on this node keeping the gossip state that it has sent.
        await services.Gossip.PersistAsync().ConfigureAwait(false);
        var responses = new ReplicaResponse[requests.Length];
        var writes = new List<ReplicaWrite>();
        var merges = new List<(int, IncomingMerge)>();
        var responseBytes = 0L;
        for (var at = 0; at < requests.Length; at++)
        {
            var request = requests[at];
            var table = StorageKeys.TableOf(requests[at].StorageKey);
            if (request.Kind is ReplicaRequestKind.Layout or ReplicaRequestKind.Disk)
            {
#if CHAOS
                responses[at] = request.Kind == ReplicaRequestKind.Layout ? services.Layouts.Respond(request) : default;
#endif
                continue;
            }

            if (services.Tables.IsDropped(table))
            {
                await services.Local.PersistDropAsync(table).ConfigureAwait(false);
                responses[at] = ReplicaResponse.Reject(ReplicaRejection.TableDropped);
                continue;
            }

            if (IsBlocked(request.Kind, table) || abandonedTables.Contains(table))
            {
                responses[at] = ReplicaResponse.Reject(ReplicaRejection.NotYet);
                continue;
            }

            var replica = await services.Local.OpenAsync(table).ConfigureAwait(false);
            if (request.Kind == ReplicaRequestKind.Write)
            {
                var merge = services.PrepareMerge(request);
                merges.Add((at, merge));
                writes.Add(merge.Write);
            }
            else if (request.Kind == ReplicaRequestKind.Forget)
            {
                responses[at] = ReplicaResponse.Stored;
                writes.Add(Forget(request.StorageKey, request.Argument));
            }
            else if (responseBytes > MaxResponseBytes)
            {
                responses[at] = ReplicaResponse.Reject(ReplicaRejection.FrameFull);
            }
            else
            {
                // Read the completeness first, so that it holds for the rows that are read afterwards.
                var completeness = replica.Tables.CompletenessOf(StorageKeys.PartitionOf(request.StorageKey));
                var response =
                    request.Kind == ReplicaRequestKind.Read
                        ? Read(replica, request)
                        : await ServeQueryAsync(replica, table, request).ConfigureAwait(false);
                var exceedsFrame = responseBytes > 0 && responseBytes + response.Record.Length > MaxResponseBytes;
                responses[at] = exceedsFrame
                    ? ReplicaResponse.Reject(ReplicaRejection.FrameFull)
                    : response with
                    {
                        Completeness = completeness,
                    };
                responseBytes += response.Record.Length;
            }
        }

        await services.Local.Open().ApplyAsync(writes).ConfigureAwait(false);
        foreach (var (at, merge) in merges)
        {
            responses[at] = merge.Response;
        }

        RespondWithLayoutsAndDisk(requests, responses);
        return responses;
    }

    /// <summary>
    /// Serves the layout and disk requests. This runs after the sync, because a new owner may have scanned past these
    /// rows before they were written, and the sender must then learn of the move.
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
                var options = services.Options;
                responses[at] = new DiskReply(
                    services.Local.Open().Origin,
                    options.Weight,
                    options.IsDiskLow(),
                    options.Zone ?? options.Node
                ).ToResponse();
            }
        }
    }

    /// <summary>
    /// Returns a row's record, unless the sender has the same. A read for a write also names that write's attempt, and
    /// is rejected if a retry was announced.
    /// </summary>
    private ReplicaResponse Read(LocalReplica replica, in ReplicaRequest request)
    {
        var record = replica.Find(request.StorageKey);
        if (
            WriteAttempt.Read(request.Record.Span) is { } attempt
            && !services.Local.Attempts.TryRecordRead(attempt, record.Span)
        )
        {
            return ReplicaResponse.Reject(ReplicaRejection.Superseded);
        }

        return ReplicaRecord.HashOf(record.Span) == request.Argument
            ? ReplicaResponse.Same
            : ReplicaResponse.WithRecord(record);
    }

    /// <summary>Builds the change that removes a tombstone, unless its record no longer has the given hash.</summary>
    private ReplicaWrite Forget(byte[] storageKey, ulong hash) =>
        new(
            storageKey,
            stored =>
            {
                if (ReplicaRecord.HashOf(stored.Span) != hash)
                {
                    return stored;
                }

                services.Metrics.Forgotten.Add();
                return default;
            }
        );

    /// <summary>
    /// Serves a request that is neither a read nor a write of one row. <see cref="ReplicaRequestKind"/> describes each
    /// kind.
    /// </summary>
    private async ValueTask<ReplicaResponse> ServeQueryAsync(LocalReplica replica, long table, ReplicaRequest request)
    {
        var partition = StorageKeys.PartitionOf(request.StorageKey);
        var rest = StorageKeyRange.Of(partition) with { From = request.StorageKey };
        switch (request.Kind)
        {
            case ReplicaRequestKind.Compare or ReplicaRequestKind.CompareDescending:
                return ReplicaPage.RespondToCompare(replica, request);
            case ReplicaRequestKind.Count:
                return ReplicaResponse.WithRecord(ReplicaStatistics.CountPage(replica, rest, services.Clock.Now));
            case ReplicaRequestKind.Conflicts:
                var conflictKeys = StorageKeys.IsPlaced(partition)
                    ? PartitionList.FindConflicts(replica, request.StorageKey, (int)request.Argument)
                    : replica.Conflicts.FindFirst(replica, rest, ReplicaPage.MaxRows);
                return ReplicaResponse.WithRecord(
                    RowHashes.Write(
                        [.. conflictKeys.Select(storageKey => new StoredReplicaRow(storageKey, []))],
                        isComplete: true
                    )
                );
            case ReplicaRequestKind.Ping:
                await replica.DrainAsync().ConfigureAwait(false);
                return new PingReply(services.Clock.Now, delivery.IsPending(services.Gossip.Membership)).ToResponse();
            case ReplicaRequestKind.Fence:
                services.Layouts.Learn(table, request.Record.Span);
                await services.Layouts.PersistAsync(table).ConfigureAwait(false);
                await replica.DrainAsync().ConfigureAwait(false);
                return ReplicaResponse.Stored;
            case ReplicaRequestKind.Fill or ReplicaRequestKind.Repair:
                return jobs.Respond(request);
            case ReplicaRequestKind.HintedRows:
                return HintedRowDelivery.Respond(replica, partition);
            case ReplicaRequestKind.List:
                return PartitionList.Respond(replica, request);
            case ReplicaRequestKind.AnnounceRetry:
                return ReplicaResponse.WithRecord(services.Local.Attempts.Announce(request.Record.Span));
            case ReplicaRequestKind.AcceptLoss:
                await replica
                    .ChangeTablesAsync(tables => tables.Has(table) ? tables.With(table, Completeness.Complete) : tables)
                    .ConfigureAwait(false);
                return ReplicaResponse.Stored;
            case ReplicaRequestKind.IsCaughtUp or ReplicaRequestKind.PrepareVoteChange:
                // The request names the newest table, which this node may not know yet.
                var isDone = false;
                if (services.Tables.Leaderless.Any(known => known.Created == table))
                {
                    isDone =
                        request.Kind == ReplicaRequestKind.IsCaughtUp
                            ? antiEntropy.IsCaughtUp(services.Gossip.Membership)
                            : transition.Prepare(services.Gossip.Membership);
                }

                wakeMaintenance();
                return isDone ? ReplicaResponse.Same : ReplicaResponse.Reject(ReplicaRejection.NotYet);
            default:
                throw new InvalidDataException($"a replica received a request of the unknown kind {request.Kind}");
        }
    }
}
