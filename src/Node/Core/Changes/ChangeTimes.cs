using RaftCluster.StateMachine;

namespace RaftCluster.Node.Core.Changes;

internal static class ChangeTimes
{
    /// <summary>The time of a revision that a view has, in microseconds since 1970 (UTC).</summary>
    public static long Of(IRowReader rows, long revision)
    {
        using var iterator = rows.Changes(new ChangePosition(revision));
        Expect.That(iterator.NextTransaction(), "the change log has every revision from the oldest on");
        return iterator.Time;
    }
}
