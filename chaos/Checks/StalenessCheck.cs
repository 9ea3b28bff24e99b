using RaftCluster.Chaos.History;

namespace RaftCluster.Chaos.Checks;

/// <summary>Checks that a bounded read has every write that was acknowledged long enough before it began.</summary>
internal static class StalenessCheck
{
    /// <summary>The staleness that all bounded reads allow, in milliseconds.</summary>
    public const int MaxMs = 300;

    /// <summary>Checks the bounded reads against the writes of all rows.</summary>
    public static IEnumerable<Violation> Judge(IEnumerable<Operation> operations)
    {
        var done = operations.Where(operation => operation is { Outcome: Outcome.Ok, Revision: not null }).ToList();
        var writes = new Queue<Operation>(done.Where(AcknowledgedWrites.MakesARevision).OrderBy(write => write.End));
        Operation? newest = null;
        foreach (var read in done.Where(read => read.Consistency == Consistency.Bounded).OrderBy(read => read.Begin))
        {
            while (writes.TryPeek(out var write) && write.End < read.Begin - (MaxMs * 1000))
            {
                writes.Dequeue();
                newest = newest?.Revision > write.Revision ? newest : write;
            }

            if (newest is not null && read.Revision < newest.Revision)
            {
                yield return new Violation(
                    Promise.StalenessIsBounded,
                    read.Node,
                    $"a revision of at least {newest.Revision}",
                    $"{read.Revision}"
                )
                {
                    Evidence = [newest, read],
                };
            }
        }
    }
}
