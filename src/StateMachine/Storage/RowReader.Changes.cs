using System.Text;

namespace RaftCluster.StateMachine.Storage;

/// <content>
/// The class reads from <c>view</c>, a snapshot of the store in RocksDB. This part reads the change log, and lists the
/// tables. <c>_iterators</c> has the open iterators, which the reader closes when it is disposed.
/// </content>
internal sealed partial class RowReader
{
    /// <summary>
    /// Opens an iterator over the changes from a position on. If the caller does not dispose of it, this reader does.
    /// </summary>
    public IChangeIterator Changes(ChangePosition from)
    {
        ObjectDisposedException.ThrowIf(_disposed, this);

        // The floor is the oldest revision that can be read.
        Expect.That(from.Revision >= view.Floor, "the changes to read must not have been compacted");
        var iterator = new ChangeIterator(view, from) { Rows = this };
        (_iterators ??= []).Add(iterator);
        return iterator;
    }

    /// <summary>The names of all tables that have rows or history, except those of indexes.</summary>
    public IReadOnlyList<string> Tables()
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        var tables = new SortedSet<byte[]>(KeysByBytes.Instance);
        // A table whose rows were all removed appears only in the history.
        Collect(Family.Rows, tables);
        Collect(Family.History, tables);
        tables.RemoveWhere(static prefix => prefix.AsSpan(1).StartsWith(SystemTables.IndexPrefix));

        // The name follows the byte with its length.
        return [.. tables.Select(prefix => Encoding.UTF8.GetString(prefix.AsSpan(1)))];
    }

    /// <summary>
    /// Collects the tables' prefixes with one seek for each table. Each key starts with such a prefix: one byte for the
    /// length of the table's name, and then the name.
    /// </summary>
    private void Collect(Family family, SortedSet<byte[]> tables)
    {
        Span<byte> seekKey = stackalloc byte[RowKey.MaximumPrefixLength];
        using var cursor = view.OpenCursor(family, from: [], to: []);
        for (var isValid = cursor.First(); isValid; )
        {
            var prefix = cursor.Key[..(1 + cursor.Key[0])];
            tables.Add(prefix.ToArray());

            // Skip the rest of this table: seek to the first key after all keys with its prefix.
            prefix.CopyTo(seekKey);
            var beyond = seekKey[..prefix.Length];
            RowKey.MakeSuccessor(beyond);
            isValid = cursor.AtOrAfter(beyond);
        }
    }
}
