using RaftCluster.StateMachine.Indexes;
using RaftCluster.StateMachine.Leases;

namespace RaftCluster.StateMachine;

/// <summary>Finds the expired rows that a transaction would see, so that the leader can delete them first.</summary>
public static class OverdueLeases
{
    /// <summary>With more overdue leases than this, a range is searched by its rows instead.</summary>
    private const int MaxListed = 1024;

    /// <summary>The <see cref="RowDeadlines"/> up to a time, of the rows that a transaction may touch.</summary>
    /// <param name="encoded">What <see cref="EntryCodec"/> encoded, enveloped or not.</param>
    public static HashSet<RowDeadline> MetBy(IRowReader view, ReadOnlySpan<byte> encoded, long time)
    {
        var revision = view.Position.Revision;
        var oldest = new Lazy<List<RowDeadline>>(() => [.. RowDeadlines.Until(view, time).Take(MaxListed + 1)]);
        HashSet<RowDeadline> met = [];
        HashSet<(string Table, KeyRange Keys)> ranges = [];
        foreach (var (table, start, end, writes) in KeysOf(EntryReader.ReadStandalone(encoded)))
        {
            if (end is not { } last)
            {
                Add(start.IsEmpty ? null : view.Get(table, start.Span, revision));
            }
            else if (oldest.Value.Count <= MaxListed)
            {
                ranges.Add((table, new KeyRange(start, last)));
            }
            else
            {
                foreach (var row in view.Range(table, new KeyRange(start, last), revision))
                {
                    Add(row);
                }
            }

            // Any row of the table may have the value that this write needs.
            if (writes && TableIndex.Of(view, table, revision).Any(static index => index.IsUnique))
            {
                ranges.Add((table, KeyRange.All));
            }
        }

        met.UnionWith(ranges.Count == 0 ? [] : oldest.Value.Where(lease => view.RowsOfLease(lease.Id).Any(IsInRange)));
        return met;

        bool IsInRange(RowName row) => ranges.Any(one => one.Table == row.Table && one.Keys.Contains(row.Key.Span));

        void Add(Row? row)
        {
            if (row is { Lease: > 0 } && RowDeadlines.Of(view, row.Lease) is { } deadline && deadline.Time <= time)
            {
                met.Add(deadline);
            }
        }
    }

    private static IEnumerable<TouchedKeys> KeysOf(in TransactionView transaction)
    {
        if ((transaction.Transaction ?? transaction.Clearing?.First) is not { } decoded)
        {
            return transaction.ToCommand().ToOperation().Touches();
        }

        // A generated key is new, so it is left empty instead of standing for the whole table.
        return decoded
            .Then.Concat(decoded.Else)
            .SelectMany(static operation =>
                operation is Operation.Put { KeyIsRevision: true }
                    ? [TouchedKeys.Row(operation.Table, key: default, writes: true)]
                    : operation.Touches()
            )
            .Concat(decoded.If.Select(TouchedKeys.Of));
    }
}
