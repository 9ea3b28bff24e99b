using RaftCluster.StateMachine;

namespace RaftCluster.Node.Operations.Retention;

/// <summary>A feature whose readers need old revisions, which a compaction must therefore retain.</summary>
public interface IHistoryHolder
{
    /// <summary>Whether it limits only the automatic compaction, and none that a client requests.</summary>
    bool YieldsToRequests => false;

    /// <summary>Lists its readers. It reads only the given rows, so it works on any node.</summary>
    IEnumerable<HistoryHold> HoldsIn(IRowReader rows);

    /// <summary>Saves each reader's position, so that a compaction retains no more than they need.</summary>
    Task SavePositionsAsync(CancellationToken cancellation);
}

/// <summary>The history that one reader needs.</summary>
/// <param name="Name">The reader's name, which the response to a compaction lists.</param>
/// <param name="OldestNeeded">The oldest revision that must stay readable; null if it needs none.</param>
/// <param name="MaxAge">History beyond this age is dropped even if the reader needs it.</param>
public readonly record struct HistoryHold(string Name, long? OldestNeeded, TimeSpan MaxAge);
