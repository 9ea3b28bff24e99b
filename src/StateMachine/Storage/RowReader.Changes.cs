using System.Text;

namespace RaftCluster.StateMachine.Storage;

/// <summary>The change log, and the tables.</summary>
internal sealed partial class RowReader
{
    public IChangeIterator Changes(ChangePosition from)
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        Invariant.Holds(from.Revision >= view.Floor, "changes that are read have not been compacted");
        var iterator = new ChangeIterator(view, from) { Rows = this };
        (_iterators ??= []).Add(iterator);
        return iterator;
    }

    public IReadOnlyList<string> Tables()
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        var tables = new SortedSet<byte[]>(
            Comparer<byte[]>.Create((left, right) => left.AsSpan().SequenceCompareTo(right))
        );
        // A table whose rows were all removed appears only in the history.
        Collect(Family.Rows, tables);
        Collect(Family.History, tables);
        return [.. tables.Select(prefix => Encoding.UTF8.GetString(prefix.AsSpan(1)))];
    }

    /// <summary>Collects the tables' prefixes with one seek for each table.</summary>
    private void Collect(Family family, SortedSet<byte[]> tables)
    {
        Span<byte> seekKey = stackalloc byte[RowKey.MaximumPrefixLength];
        using var cursor = view.OpenCursor(family, [], []);
        for (var isValid = cursor.First(); isValid; )
        {
            var prefix = cursor.Key[..(1 + cursor.Key[0])];
            tables.Add(prefix.ToArray());
            prefix.CopyTo(seekKey);
            var beyond = seekKey[..prefix.Length];
            RowKey.MakeSuccessor(beyond);
            isValid = cursor.AtOrAfter(beyond);
        }
    }
}
