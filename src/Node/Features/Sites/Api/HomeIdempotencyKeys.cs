using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Idempotency;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// The idempotency keys of a write to a row with a home (the one site that may write it). The home can change between
/// two attempts, and only the site that applied the write has its outcome. So this site stores a marker before it sends
/// the write, and a retry first queries every site that has been the home since that marker.
/// </summary>
/// <remarks>
/// Example: site C stores the marker at its revision 40, and sends the write to the home A. The response is lost, and B
/// becomes the home. The retry finds the marker, learns from the table's definitions since revision 40 that A was the
/// home, and gets the outcome from A. Without the marker it would go to B, and be applied twice.
/// </remarks>
/// <param name="Marker">The key of the marker, which is stored as the outcome of an empty transaction.</param>
/// <param name="OutcomeKeys">The keys under which this site stores the outcomes if it applies the write itself.</param>
internal sealed record HomeIdempotencyKeys(IdempotencyOptions Marker, IReadOnlyList<IdempotencyOptions> OutcomeKeys)
{
    /// <summary>
    /// The prefix of a marker's key. It can't collide with a client's key, which never has a control character.
    /// </summary>
    private const string MarkerPrefix = "\t";

    /// <summary>A withdrawal has its own time, because an unreachable home may have used up the request's.</summary>
    private static readonly TimeSpan _withdrawalWait = TimeSpan.FromSeconds(2);

    /// <summary>Whether the marker counts this attempt.</summary>
    private bool _isCounted;

    /// <summary>Whether it is a batch in which some item has no key.</summary>
    private bool HasItemWithoutKey { get; init; }

    /// <summary>The keys of a single write or a transaction; null when it has none.</summary>
    public static HomeIdempotencyKeys? Of(RequestContext request, ReadOnlySpan<byte> body) =>
        request.Options.IdempotencyKey is { } key
        && SiteAttempts.KeyOf(request, key, request.HashOf(body)) is { } options
            ? new(
                Marker: options with
                {
                    Key = MarkerPrefix + options.Key,
                    Attempt = default,
                },
                OutcomeKeys: [request.Variant is null ? options : RequestVariants.OutcomeKeyOf(request, body)!]
            )
            : null;

    /// <summary>The keys of a batch, which gets a single marker; null when no item has a key.</summary>
    public static HomeIdempotencyKeys? Of(RequestContext request, BatchItem[] items, ReadOnlySpan<byte> body)
    {
        var itemKeys = items.Select(item => BatchWrite.KeyOf(request, item)).OfType<IdempotencyOptions>().ToList();
        if (itemKeys.Count == 0)
        {
            return null;
        }

        var hash = request.HashOf(body);
        // The hash is part of the key, because two different batches may start with the same item.
        var marker = itemKeys[0] with
        {
            Key = $"{MarkerPrefix}{itemKeys[0].Key}{MarkerPrefix}{hash}",
            RequestHash = hash,
            Attempt = default,
        };
        return new(marker, itemKeys) { HasItemWithoutKey = itemKeys.Count < items.Length };
    }

    /// <summary>
    /// Whether a single write with the request's key was sent to another site before. <c>SharedHandlers</c> asks before
    /// it reads the body: at the home, only such a retry needs <c>HomeWrite</c>.
    /// </summary>
    public static bool WasSent(RequestContext request)
    {
        // The lookup uses only the key, so any hash will do.
        if (request.Options.IdempotencyKey is not { } key || Proposals.KeyOf(request, key, hash: 0) is not { } options)
        {
            return false;
        }

        using var rows = request.ReadRows();
        return rows.FindStoredOutcome(options with { Key = MarkerPrefix + options.Key }) is not null;
    }

    /// <summary>
    /// Whether this site decided the write itself, or has its receipt. A stored "not the home" is no decision.
    /// <c>HomeWrite</c> asks this first, then looks for the marker, and for a retry queries the former homes.
    /// </summary>
    /// <remarks>
    /// The home can do better than receipts that lack their results, or that cover only some items of a batch. So those
    /// count only if the client may have left the home's site.
    /// </remarks>
    public bool WasDecidedLocally(NodeServices node)
    {
        using var rows = node.Store.Read();
        var failovers = FailoverWindow.Read(rows);
        return OutcomeKeys.Any(key =>
                rows.FindStoredOutcome(key) is { Outcome: not Outcome.Failed { Kind: FailureKind.NotHome } }
            )
            || OutcomeKeys.All(key =>
                rows.FindReceipt(key, failovers) is { } receipt
                && ((receipt is not Outcome.Failed && !HasItemWithoutKey) || MayHaveMoved(node))
            );
    }

    /// <summary>Whether this site has a receipt for each key, with or without the results.</summary>
    public bool HasReceipts(NodeServices node)
    {
        using var rows = node.Store.Read();
        var failovers = FailoverWindow.Read(rows);
        return OutcomeKeys.All(key => rows.FindReceipt(key, failovers) is not null);
    }

    /// <summary>Whether an earlier attempt of this request may have been applied, here or at another site.</summary>
    public bool MayBeApplied(NodeServices node) => FindMarker(node) is Outcome.Replayed || WasDecidedLocally(node);

    /// <summary>Whether the client may have moved here since an attempt at another site.</summary>
    public bool MayHaveMoved(NodeServices node)
    {
        using var rows = node.Store.Read();
        return FailoverWindow.Read(rows).Covers(OutcomeKeys[0].Attempt with { IsUnmarked = false }, rows.Position.Time);
    }

    /// <summary>Finds the marker of an earlier attempt, or stores one if the write will go to another site.</summary>
    /// <returns>
    /// The revision of the earlier marker, or the error that ends the write. Both are null for a first attempt.
    /// </returns>
    public async ValueTask<(long? MarkerRevision, Problem? Rejection)> FindOrStoreMarkerAsync(
        RequestContext request,
        HomeRoute route,
        Deadline deadline
    )
    {
        var outcome = FindMarker(request.Node);

        // Only a write that goes to another site needs a marker.
        if (route.RemoteHome is not null)
        {
            // The transaction writes nothing. It fails if the definition, and so perhaps the home, has changed.
            var requirement = new TableRequirement(route.Table, route.DefinitionRevision);
            var marker = new Transaction(Requires: [requirement], If: [], Then: [], Else: []);
            outcome = await ProposeAsync(
                request.Node,
                EntryCodec.EncodeInEnvelope(
                    Marker with
                    {
                        Attempt = new(MarkerDelta: 1),
                    },
                    fences: [],
                    EntryCodec.EncodeTransaction(marker)
                ),
                deadline
            );
            if (outcome is null)
            {
                return (null, NoLeaderResponded());
            }

            _isCounted = outcome is Outcome.Transacted or Outcome.Replayed;
        }

        return outcome switch
        {
            // An earlier attempt has stored the marker, and First is its outcome.
            Outcome.Replayed replayed => (replayed.First.Revision, null),
            // The key was used for a different request.
            Outcome.KeyReused => (null, Rejections.KeyReused(outcome.Revision)),
            Outcome.Failed => (
                null,
                HomeWrite.HomeUnavailableError($"the definition of {route.Table} has just changed; nothing was done")
            ),
            // The marker was stored just now, or none is needed.
            _ => (null, null),
        };
    }

    /// <summary>
    /// Records that this attempt has had no effect. If that is true of all attempts, a retry need not ask this home,
    /// which may be lost by then. After a failure the marker stays, which is safe.
    /// </summary>
    public async ValueTask WithdrawAsync(NodeServices node)
    {
        if (_isCounted)
        {
            _isCounted = false;
            using var deadline = Deadline.Start(_withdrawalWait, node.Time);
            _ = await ProposeAsync(node, KeyProbe.Encode(Marker with { Attempt = new(MarkerDelta: -1) }), deadline);
        }
    }

    /// <summary>The other sites that have been the row's home since a revision, except for the current home.</summary>
    public static List<string> FormerHomes(NodeServices node, HomeRoute route, long since)
    {
        using var rows = node.Store.Read();
        var homes = new List<string?>();
        var sitesOfLaterDefinitions = new List<string>();
        // Go back through the table's definitions, from the current one to the one in force at that revision.
        for (var revision = rows.Position.Revision; revision >= since; )
        {
            if (revision < rows.OldestRevision)
            {
                // That history is compacted, so any of the table's sites may have been the home.
                homes.AddRange(sitesOfLaterDefinitions);
                break;
            }

            if (node.Definitions.Find(rows, route.Table, revision) is not { } table)
            {
                break;
            }

            homes.Add(HomeDefinition.SiteOf(table.Definition.Homes, route.Key));
            sitesOfLaterDefinitions.AddRange(table.Definition.Sites);
            // Continue just before this definition was written.
            revision = table.Revision - 1;
        }

        var localSite = OwnSite.Read(rows)?.Name;
        return
        [
            .. homes.OfType<string>().Distinct().Where(home => home != localSite && home != route.RemoteHome?.Name),
        ];
    }

    /// <summary>
    /// The outcome that proposing the marker would have, if this node has the marker already; otherwise null.
    /// </summary>
    private Outcome? FindMarker(NodeServices node)
    {
        using var rows = node.Store.Read();
        if (rows.FindStoredOutcome(Marker) is not { } stored)
        {
            return null;
        }

        return stored.RequestHash == Marker.RequestHash
            ? new Outcome.Replayed(rows.Position.Revision, stored.Outcome)
            : new Outcome.KeyReused(rows.Position.Revision);
    }

    private static Problem NoLeaderResponded() =>
        new(ProblemCode.NoLeader, "no leader responded in time; nothing was done") { Retryable = true };

    /// <summary>Commits the marker through this cluster's leader; null if that is not confirmed in time.</summary>
    private static async ValueTask<Outcome?> ProposeAsync(NodeServices node, byte[] marker, Deadline deadline)
    {
        try
        {
            var leader = await node.Consensus.WaitForLeaderAsync(deadline.Token);
            if (leader.Id == node.Options.Node)
            {
                var proposal = await node.Consensus.ProposeAsync(marker, Durability.Quorum, deadline.Token);
                return (proposal as Proposal.Done)?.Outcome;
            }

            // Another node leads. It is sent a list of entries, and responds with one result for each.
            var results = await node.Consensus.ProposeToAsync(
                leader,
                [marker],
                deadline.RemainingForLeader,
                authorizedAt: long.MaxValue,
                deadline.Token
            );
            return (results?[0] as Proposal.Done)?.Outcome;
        }
        catch (OperationCanceledException) when (deadline.IsExpired)
        {
            return null;
        }
    }
}
