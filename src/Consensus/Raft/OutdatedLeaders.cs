using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Consensus.Raft;

/// <summary>
/// Rejects a leader whose log contradicts this node's committed entries from before a change of the voters. Such a
/// leader was not elected by this node's voters, so they may still be a healthy majority. Any other leader that
/// contradicts committed entries shows that this node is in the minority, and <see cref="RaftNode"/> then exits.
/// </summary>
internal sealed partial class OutdatedLeaders(
    IRaftLog log,
    ConfigurationStore configurations,
    RaftNode raft,
    ILogger logger
)
{
    // Its later heartbeats may show no contradiction. They must not count as contact, or no election would start.
    private volatile Rejection? _rejected;

    public bool HasRejected(string leader, long term) =>
        _rejected is { } rejected && rejected.Term == term && rejected.Leader == leader;

    /// <summary>Whether a request must be dropped, without adopting its term.</summary>
    public bool Rejects(string leader, in AppendRequest request, LogEntry[] entries)
    {
        if (HasRejected(leader, request.Term))
        {
            return true;
        }

        // The usual request is beyond the last change of the members. A deposed leader's is rejected by its term.
        if (request.PreviousIndex > configurations.Last!.Index || request.Term < raft.Term)
        {
            return false;
        }

        var own = configurations.NewestUpTo(log, raft.KnownCommitted);
        var upTo = Math.Min(own.Index, raft.KnownCommitted);
        if (FirstContradiction(request, entries, upTo) is not { } index)
        {
            return false;
        }

        // Compaction may have dropped the configuration that both logs share.
        var shared = configurations.NewestUpTo(log, index - 1);
        if (own.Index > upTo || (shared.Index < index && VotersOf(shared).SequenceEqual(VotersOf(own))))
        {
            return false;
        }

        _rejected = new Rejection(leader, request.Term);
        Log.Rejected(logger, leader, request.Term, index);
        return true;
    }

    private static IEnumerable<string> VotersOf(ConfigurationAt at) =>
        at.Configuration.Voters.Select(static voter => voter.Id);

    private long? FirstContradiction(in AppendRequest request, LogEntry[] entries, long upTo) =>
        entries
            .Select(static entry => (entry.Index, entry.Term))
            .Prepend((Index: request.PreviousIndex, Term: request.PreviousTerm))
            .Where(entry => entry.Index > 0 && entry.Index <= upTo && Contradicts(entry.Index, entry.Term))
            .Select(static entry => (long?)entry.Index)
            .FirstOrDefault();

    // Terms never fall along a log, so a compacted entry had no later term than the last compacted one.
    private bool Contradicts(long index, long term) =>
        log.TermAt(index) is { } own ? term != own : term > log.TermAt(log.FirstIndex - 1);

    private sealed record Rejection(string Leader, long Term);

    private static partial class Log
    {
        [LoggerMessage(
            1266,
            LogLevel.Warning,
            "this node rejects {Leader} as the leader of term {Term}: its log contradicts the committed entry "
                + "{Index}, and lacks a later change of the voters. It has probably started on an old copy of its data "
                + "directory. Stop it, and start it with --join on an empty one (docs/operate/backup.md)"
        )]
        public static partial void Rejected(ILogger logger, string leader, long term, long index);
    }
}
