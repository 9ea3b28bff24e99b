using RaftCluster.Node.Retention;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>Drops the history below a revision, or beyond an age.</summary>
/// <param name="revision">The oldest revision that stays readable; 0 when an age says it.</param>
/// <param name="age">How long a revision stays readable after the next one; null when a revision is named.</param>
/// <param name="raises">Whether a revision that has not happened happens now.</param>
internal sealed class HistoryCompaction(long revision, TimeSpan? age, bool raises) : Write
{
    public const string Member = "revision";
    public const string Raise = "raise";
    public const string Age = "olderThan";

    /// <summary>Refuses arguments that do not go together.</summary>
    public static Problem? Check(long revision, TimeSpan? age, bool raises) => (revision > 0, age is not null) switch
    {
        (false, true) when raises => Problem.Malformed(Raise, $"'{Raise}' goes with '{Member}'"),
        (true, false) when raises && revision > Operation.Compact.HighestRaise =>
            Problem.Malformed(Member, $"a revision can be raised to {Operation.Compact.HighestRaise} at most"),
        (true, true) => Problem.Malformed(Age, $"'{Member}' and '{Age}' can't both be stated"),
        (false, false) => Problem.Malformed(Member, "revision is missing: the oldest one that stays readable"),
        _ => null,
    };

    /// <inheritdoc/>
    public override Plan Prepare(RequestContext request)
    {
        if (revision > request.Node.Store.Applied.Revision && !raises)
        {
            return Plan.Refuse(Problem.Malformed(Member, $"revision {revision} has not happened yet; with \"{Raise}\":true it happens now"));
        }

        return Plan.Propose(EntryCodec.EncodeTransaction(Compaction.Of(age is { } old ? FloorAt(request, old) : revision, raises)));
    }

    /// <inheritdoc/>
    public override Result Conclude(RequestContext request, Outcome outcome) => outcome switch
    {
        Outcome.Transacted { Results: [OperationResult.Compacted compacted] } => new Result.Compacted(outcome.Revision, compacted.Floor),
        _ => throw new InvariantException($"no answer for {outcome}"),
    };

    private static long FloorAt(RequestContext request, TimeSpan age)
    {
        using var rows = request.Node.Store.Read();
        return Math.Max(1, Compaction.FloorOf(rows, new RetentionPolicy(age, null), request.Node.Consensus.Clock.GetUtcNow()));
    }
}
