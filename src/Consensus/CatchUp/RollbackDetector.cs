using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Node.Consensus.Voting;

namespace RaftCluster.Node.Consensus.CatchUp;

/// <summary>
/// Detects, from what other nodes have seen of this node (their log report), that its data folder was rolled back to an
/// old copy. The log in the folder is a valid prefix of the history, so nothing is discarded: the leader sends the
/// rest. Until then, the node must not help to elect a candidate that lacks entries that this node has lost.
/// </summary>
/// <param name="isComplete">Whether the node believes that it has all that it ever acknowledged.</param>
internal sealed partial class RollbackDetector(
    IRaftLog log,
    IVoteStore votes,
    CommitProgress progress,
    Func<bool> isComplete,
    Action<long> enterTerm,
    ILogger logger
)
{
    private readonly Lock _gate = new();
    private volatile VoteFloor _floor = VoteFloor.None;
    private volatile Loss? _loss;

    /// <summary>
    /// What a candidate needs for this node's vote: a log with the known committed entry, and a term later than any in
    /// which this node may have voted and forgotten it.
    /// </summary>
    public VoteFloor Floor => _floor;

    /// <summary>
    /// Why this node's rows are older than they once were; null when they are not, or when the node has applied the
    /// lost entries again.
    /// </summary>
    public string? Reason => _loss is { } loss && progress.Applied.Reached < loss.Index ? loss.Why : null;

    /// <summary>Whether this node was rolled back, and still lacks an entry or a term that it has lost.</summary>
    public bool IsRecovering => Reason is not null || votes.Term < _floor.ForgottenTerm;

    /// <summary>
    /// Whether this node lacks a term or an entry that it was seen with, and is not being rebuilt anyway.
    /// </summary>
    public bool IsBehind(LogMark seen) => isComplete() && (votes.Term < seen.Term || log.LastIndex < seen.Index);

    /// <summary>Processes another node's log report.</summary>
    /// <param name="report">What the other node has seen of this node, and what it knows to be committed.</param>
    /// <param name="sharesHistory">Whether the other node certainly has the same history as this node.</param>
    public void Receive(string witness, LogReport report, bool sharesHistory)
    {
        var seen = report.Seen;
        lock (_gate)
        {
            // Require every candidate to have what the witness knows to be committed. This also works when a majority
            // was rolled back and the witness has restarted, so that it remembers nothing about those nodes. Up
            // to this node's own commit index, a report adds nothing, or comes from a wrong leader.
            if (
                sharesHistory
                && report.Committed.Index > progress.Committed
                && _floor.Committed.IsBefore(report.Committed)
            )
            {
                _floor = _floor with { Committed = report.Committed };
            }

            if (!IsBehind(seen))
            {
                return;
            }

            // The node was rolled back. It may have voted in any term up to the one that the witness saw, and must not
            // vote twice in a term.
            _floor = _floor with
            {
                ForgottenTerm = Math.Max(_floor.ForgottenTerm, seen.Term),
            };
            // Keep the loss that reaches furthest, because the node has caught up only when it has that entry.
            if (_loss is null || _loss.Index < seen.Index)
            {
                var why =
                    $"its data directory is an old copy: {witness} saw it in term {seen.Term} with entry "
                    + $"{seen.Index}, but it is now in term {votes.Term} with entry {log.LastIndex}";
                _loss = new Loss(seen.Index, why);
                Log.SetBack(logger, why);
            }
        }

        if (votes.Term < seen.Term)
        {
            enterTerm(seen.Term);
        }
    }

    /// <summary>
    /// The highest log index that this node is known to have had, and the message that reports the loss.
    /// </summary>
    private sealed record Loss(long Index, string Why);

    private static partial class Log
    {
        [LoggerMessage(
            1244,
            LogLevel.Warning,
            "this node's data was rolled back, so it serves no reads until it has caught up: {Reason}"
        )]
        public static partial void SetBack(ILogger logger, string reason);
    }
}
