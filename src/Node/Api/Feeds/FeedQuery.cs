using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Changes;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>A request to follow the change feed: where to start, and which changes to send.</summary>
/// <param name="From">The first revision; 0 to send all rows first; null for new changes only.</param>
/// <param name="FromField">The name of the parameter or header that specified it, for errors.</param>
internal sealed record FeedQuery(long? From, string FromField, ChangeFilter Filter)
{
    /// <summary>No node lags by this many revisions, so a start that is further ahead is a fence.</summary>
    private const long MaxLag = 1_000_000_000;

    /// <summary>Whether each change is an event of its own, in Debezium's envelope.</summary>
    public bool IsDebezium { get; init; }

    /// <summary>Whether that envelope adds the key to a table's rows.</summary>
    public bool HasKeyColumn { get; init; }

    /// <summary>Where the initial rows continue; null if they start from the first.</summary>
    public SnapshotPosition? ResumeAt { get; init; }

    /// <summary>Checks that the caller may follow these changes, and that this node has them.</summary>
    /// <param name="revision">The node's newest revision.</param>
    /// <returns>Why they can't be followed here; null when they can.</returns>
    public Problem? Check(RequestContext request, out long revision)
    {
        revision = 0;
        if (request.Caller is { } caller && Authorize(caller) is { } forbidden)
        {
            return forbidden;
        }

        var node = request.Node;
        // A table without a leader bypasses the log, so it has no change feed.
        if (Filter.TableName is { } table && RequestRouter.Leaderless(node, table) is not null)
        {
            return TableChecks.NeedsLeader(table, "table");
        }

        if (node.Consensus.Leadership.IsRebuilding)
        {
            return new Problem(
                ProblemCode.NotCaughtUp,
                "this node is being rebuilt from the others: its history is not complete yet"
            )
            {
                Retryable = true,
            };
        }

        if (Filter.NamesExpiries && node.Consensus.StateVersion is < EntryFormats.RecordedExpiries and var version)
        {
            return Rejections.OfProposal(
                new Proposal.TooNew(EntryFormats.RecordedExpiries, version),
                isRetryable: true
            );
        }

        // The client has sent a session token. SessionNonce, which tells this cluster's tokens from those of another,
        // is null until the node has received its first write.
        if (request.Options.Session.Revision > 0 && node.Consensus.SessionNonce is null)
        {
            const string Why =
                "this node has not applied any write yet, so it can't tell whether the session belongs to this cluster";
            return new Problem(ProblemCode.NotCaughtUp, Why) { Retryable = true };
        }

        using var view = node.Store.Read();
        revision = view.Position.Revision;
        if (ResumeAt?.Revision > revision)
        {
            const string Behind =
                "this node has not yet reached the revision at which the feed's initial rows were read";
            return new Problem(ProblemCode.NotCaughtUp, Behind) { Retryable = true };
        }

        // With From 0 or null, a feed starts at the newest revision, which is never compacted.
        var start = ResumeAt?.Revision ?? From ?? 0;
        if (start > 0 && start < view.OldestRevision)
        {
            return Compacted(start, view.OldestRevision, FromField) with { Revision = revision };
        }

        if (start == 0)
        {
            return null;
        }

        var lost = ResumeAt is null ? view.Gaps.FindStart(start) : view.Gaps.Find(start);
        return lost is { } gap ? RowsQuery.Skipped(view, start, gap, FromField) : null;
    }

    /// <summary>
    /// Rejects a reader that claims to have seen a revision which the cluster has not reached, because it would
    /// silently skip all changes up to that one. Without a leader this can't be checked, and the reader is admitted.
    /// </summary>
    public async ValueTask<Problem?> CheckSeenAsync(RequestContext request, long seen)
    {
        var node = request.Node;
        using var deadline = request.StartDeadline();
        try
        {
            _ = await node.Consensus.WaitForLeaderAsync(deadline.Token);
        }
        catch (OperationCanceledException)
        {
            return null;
        }

        // ConfirmAsync catches up with the leader. If that fails, the reader's claim can't be disproved.
        if (await node.Gate.ConfirmAsync(deadline.Token) != ReadGateResult.Open || node.Store.Applied.Revision >= seen)
        {
            return null;
        }

        node.SessionHistory.WarnOfEarlierClient();
        return Problem.Malformed(
            FromField,
            $"{FromField} belongs to another history (incarnation) of the cluster: this cluster has not reached "
                + $"revision {seen}; start again, with from=0 for all rows"
        );
    }

    /// <summary>Opens the feed, for a reader that has acquired a slot with <see cref="Enter"/>.</summary>
    /// <param name="revision">The revision that <see cref="Check"/> returned.</param>
    public Feed Open(RequestContext request, long revision)
    {
        var node = request.Node;
        var envelope = IsDebezium ? new DebeziumJson(node.Options.Cluster, HasKeyColumn) : null;
        return From == 0
            ? Feed.FromRows(node.Feeds, node.Leases.Overdue, request.BudgetOwner, Filter, envelope, ResumeAt)
            : Feed.From(node.Feeds, request.BudgetOwner, Filter, FirstRevision(node.Store, revision), envelope);
    }

    private Problem? Authorize(Caller caller) =>
        caller.Require(Right.Read) ?? RequestAccess.CheckFeed(caller, Filter.TableName, Filter.Prefix);

    /// <summary>The revision to start from, given the node's newest one.</summary>
    private long FirstRevision(IStateMachine store, long revision)
    {
        var next = revision + 1;
        var from = From ?? next;
        var mayBeFence = from > next && Filter.TableName == SystemTables.Locks;
        return mayBeFence ? RevisionOfFence(store, from, next) : from;
    }

    /// <summary>
    /// Converts a fence (the number of a lock's grant) to a revision, because clients follow the table of locks from
    /// the fence that they were given. A fence is its revision plus the offset of the leader that granted it. If this
    /// node no longer knows that offset, or not yet, the feed starts earlier.
    /// </summary>
    private static long RevisionOfFence(IStateMachine store, long fence, long next)
    {
        using var view = store.Read();

        // Clients start one above their fence.
        var offset = Notes.OffsetOfId(view, fence - 1);
        var isRevision = fence - next < (offset > 0 ? Math.Min(offset / 2, MaxLag) : MaxLag);
        return isRevision ? fence : Math.Clamp(fence - offset, 1, next);
    }

    /// <summary>Acquires a slot for a reader, which <see cref="ChangeHub.Leave"/> releases.</summary>
    /// <returns>The error if no slot is free; otherwise null.</returns>
    public static Problem? Enter(ChangeHub hub) =>
        hub.TryEnter()
            ? null
            : new Problem(
                ProblemCode.Overloaded,
                $"this node has reached its limit of {hub.Limits.Readers} change feed readers (--feed-readers)"
            )
            {
                Retryable = true,
            };

    /// <summary>The error for a requested revision that was compacted.</summary>
    public static Problem Compacted(long next, long oldest, string? field = null) =>
        new(ProblemCode.Compacted, $"revision {next} was compacted; the oldest that can be followed is {oldest}", field)
        {
            OldestRevision = oldest,
        };
}
