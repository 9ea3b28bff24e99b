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
