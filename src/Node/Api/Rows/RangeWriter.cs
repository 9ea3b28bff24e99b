using System.Buffers;
using System.Text.Json;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Platform.Budgets;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// Writes rows into a response, as one JSON object with a list, or as one object per line. A long response is sent in
/// parts (slices), and memory is reserved for the slice that is being written.
/// </summary>
/// <param name="asLines">Whether to write one object per line.</param>
/// <param name="budget">Reserves the memory for the current slice.</param>
internal sealed class RangeWriter(
    IBufferWriter<byte> output,
    bool asLines,
    bool keysOnly,
    RowForm form,
    ResponseSlice budget
) : IDisposable
{
    /// <summary>The approximate size of an item without its key and value.</summary>
    private const int ItemBytes = 100;

    private readonly Utf8JsonWriter _json = new(output, JsonText.Options);

    // The bytes of the finished lines. _json no longer counts them, because it is reset after each line.
    private long _flushed;

    // The value of Written when the current slice started.
    private long _sliceStart;

    // From the first row with a lease on, rows are buffered here, so that one query finds the times of all their
    // leases.
    private List<Row>? _pending;

    // The estimated size of the buffered rows as JSON, and their size in the worst case.
    private long _pendingBytes;
    private long _pendingMaxBytes;

    /// <summary>How many bytes were written, including an estimate for the buffered rows.</summary>
    public long Written => _flushed + _json.BytesCommitted + _json.BytesPending + _pendingBytes;

    /// <summary>
    /// The leases of the rows that are buffered until <see cref="WritePending"/>; null when none are.
    /// </summary>
    public IEnumerable<long>? Leases => _pending?.Select(static row => row.Lease).Where(static lease => lease > 0);

    public bool IsLines => asLines;

    /// <summary>The columns to write; null for whole rows.</summary>
    public ChosenColumns? Columns { get; init; }

    public void Begin(long revision)
    {
        if (!asLines)
        {
            _json.WriteStartObject();
            _json.WriteNumber("revision"u8, revision);
            _json.WriteStartArray("items"u8);
        }
    }

    /// <summary>
    /// Writes one row, with its remaining time if it expires. A row with a lease is buffered until that time is known.
    /// </summary>
    /// <param name="ttlMs">Its remaining time, in a table without a leader. Such tables have no leases.</param>
    /// <param name="conflicts">How many other concurrent versions it has, in a table without a leader.</param>
    /// <returns>False when the slice must end before this row, because its memory budget is used up.</returns>
    public bool Write(Row row, long? ttlMs = null, int conflicts = 0)
    {
        // Format before measuring, because the table's defaults can make a short row long.
        row = ItemWriter.Format(row, form, keysOnly || KeyLevel.IsFolder(row));
        row = Columns is null || row.Value.IsEmpty ? row : row with { Value = Columns.Cut(row.Value) };
        // Reserve for the worst case, in which every byte of text must be escaped.
        var maxBytes =
            (ResponseSlice.MaxEscapedBytes * (ItemBytes + row.Key.Length + (row.ContentType?.Length ?? 0L)))
            + ((form.IsJson ? 1L : ResponseSlice.MaxEscapedBytes) * row.Value.Length);

        // In the slice so far, the buffered rows count with their worst case instead of their estimate.
        var sliceBytes = Written - _sliceStart - _pendingBytes + _pendingMaxBytes;
        if (!budget.TryAdd(sliceBytes, maxBytes))
        {
            return false;
        }

        // Once a row is buffered, those without a lease are buffered too, so that the rows stay in order.
        if (row.Lease == 0 && _pending is null)
        {
            WriteNow(row, ttlMs, conflicts);
            return true;
        }

        (_pending ??= []).Add(row);
        _pendingBytes += row.Key.Length + row.Value.Length + ItemBytes;
        _pendingMaxBytes += maxBytes;
        return true;
    }

    /// <summary>Writes the buffered rows.</summary>
    /// <param name="times">The milliseconds that their leases have left, as far as they are known.</param>
    public void WritePending(Dictionary<long, long> times)
    {
        foreach (var row in _pending ?? [])
        {
            WriteNow(row, times.TryGetValue(row.Lease, out var left) ? left : null);
        }

        _pending = null;
        _pendingBytes = 0;
        _pendingMaxBytes = 0;
    }

    /// <summary>Ends the response.</summary>
    /// <param name="next">The token of the next page; null for none.</param>
    /// <param name="scanned">How many rows were read; null to leave that out.</param>
    public void End(string? next, long? scanned = null)
    {
        if (!asLines)
        {
            _json.WriteEndArray();
            _json.WriteString("next"u8, next);
            if (scanned is { } rows)
            {
                _json.WriteNumber("scanned"u8, rows);
            }

            _json.WriteEndObject();
        }

        _json.Flush();
    }

    /// <summary>Ends a slice, and hands it to the output.</summary>
    public void Flush()
    {
        _json.Flush();
        _sliceStart = Written;
    }

    /// <summary>Discards what was not flushed, so that an error can replace a list that has no row yet.</summary>
    public void Dispose()
    {
        _json.Reset();
        _json.Dispose();
    }

    private void WriteNow(Row row, long? ttlMs, int conflicts = 0)
    {
        if (KeyLevel.IsFolder(row))
        {
            ItemWriter.WriteFolder(_json, row.Key.Span);
        }
        else
        {
            ItemWriter.WriteFormatted(_json, row, form, keysOnly, ttlMs, conflicts);
        }

        if (asLines)
        {
            EndLine();
        }
    }

    private void EndLine()
    {
        _json.Flush();
        _flushed += _json.BytesCommitted + "\n"u8.Length;
        _json.Reset();
        output.Write("\n"u8);
    }
}
