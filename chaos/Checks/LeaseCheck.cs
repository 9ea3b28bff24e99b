using RaftCluster.Chaos.History;

namespace RaftCluster.Chaos.Checks;

/// <summary>Checks that a row on a lease exists for at least the lease's TTL after each keep-alive.</summary>
internal static class LeaseCheck
{
    /// <summary>Checks every leased row.</summary>
    /// <param name="operations">Leased writes and keep-alives, each with the row as its key, and linearizable
    /// reads.</param>
    public static IEnumerable<Violation> Judge(IEnumerable<Operation> operations)
    {
        foreach (
            var row in operations
                .Where(operation => operation.Outcome == Outcome.Ok)
                .GroupBy(operation => operation.Key)
        )
        {
            var signs = row.Where(operation => operation.Kind is OperationKind.LeasedWrite or OperationKind.KeepAlive)
                .ToList();
            foreach (var read in row.Where(operation => operation is { Kind: OperationKind.Read, Result: null }))
            {
                // The TTL starts at some time after the keep-alive was sent. The row was found missing at some time
                // before the read's response.
                var early = signs.Find(sign =>
                    sign.End <= read.Begin && read.End < sign.Begin + (sign.TtlMs!.Value * 1_000)
                );
                if (early is not null)
                {
                    yield return new Violation(
                        Promise.LeasesLast,
                        row.Key,
                        $"a row for {early.TtlMs} ms after a keep-alive",
                        $"none after {(read.End - early.Begin) / 1_000} ms"
                    )
                    {
                        Evidence = [early, read],
                    };
                }
            }
        }
    }
}
