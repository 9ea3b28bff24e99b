using System.Buffers;

namespace RaftCluster.StateMachine.Storage;

/// <content>
/// This part looks up several short rows in one search. It keeps only current versions, and leaves all other cases to
/// the lookup of a single row.
/// </content>
internal sealed partial class RowReader : IPrefetchingReader
{
    // Prefetched rows are outside the memory budgets, and a long row gains nothing.
    private const int MaxPrefetchedLength = 1 << 10;
    private const int MinPrefetchedRows = 4;

    public void Prefetch(string table, ReadOnlySpan<ReadOnlyMemory<byte>> keys, long revision)
    {
        Check(revision);
        if (keys.Length < MinPrefetchedRows || view.Cleared.Any)
        {
            return;
        }

        var rows = new Row?[keys.Length];
        var rowKeys = new ArrayBufferWriter<byte>();
        Span<byte> buffer = stackalloc byte[RowKey.UsualLength];
        Span<Range> missing = stackalloc Range[keys.Length];
        var count = 0;
        for (var at = 0; at < keys.Length; at++)
        {
            var rowKey = RowKeyOf(table, keys[at].Span, buffer);
            var cached = rows[at] = view.Database.WrittenRows.Read(rowKey, revision);
            if (cached?.Value.Length > MaxPrefetchedLength)
            {
                return;
            }

            if (cached is null)
            {
                missing[count++] = rowKeys.WrittenCount..(rowKeys.WrittenCount + rowKey.Length);
                rowKeys.Write(rowKey);
            }
        }

        if (count >= MinPrefetchedRows && SizeOf(table) is var size && size.Bytes <= size.Rows * MaxPrefetchedLength)
        {
            FetchMissing(rows, rowKeys.WrittenSpan, missing[..count], revision);
        }

        Scans.Batch = new Prefetched(table, revision, rows);
    }

    private void FetchMissing(Row?[] rows, ReadOnlySpan<byte> rowKeys, ReadOnlySpan<Range> missing, long revision)
    {
        Span<PinnedValue> found = stackalloc PinnedValue[missing.Length];
        try
        {
            view.Database.Get(Family.Rows, rowKeys, missing, found, view.ReadOptions);
            for (var (at, next) = (0, 0); at < rows.Length; at++)
            {
                if (
                    rows[at] is null
                    && found[next++] is { Found: true } stored
                    && stored.Bytes.Length <= MaxPrefetchedLength
                    && RowRecord.RevisionOf(stored.Bytes) <= revision
                )
                {
                    rows[at] = RowRecord.Read(stored.Bytes).ToRow(RowKey.KeyOf(rowKeys[missing[next - 1]]));
                }
            }
        }
        finally
        {
            foreach (var value in found)
            {
                value.Dispose();
            }
        }
    }

    private Row? TakePrefetched(string table, ReadOnlySpan<byte> key, long revision) =>
        _scans?.Batch is { } batch
        && (batch.Table, batch.Revision) == (table, revision)
        && batch.Next < batch.Rows.Length
        && batch.Rows[batch.Next++] is { } row
        && key.SequenceEqual(row.Key.Span)
            ? row
            : null;

    private sealed record Prefetched(string Table, long Revision, Row?[] Rows)
    {
        public int Next { get; set; }
    }
}
