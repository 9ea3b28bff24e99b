using System.Buffers;
using System.Text.Json;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// The response of a transaction, with gaps for the rows that it read. Escapes and defaults can make those rows many
/// times as long as they are stored, so each is converted to JSON only when it is about to be sent. It is not
/// thread-safe.
/// </summary>
internal sealed class ResponseRows
{
    private readonly List<Gap> _gaps = [];

    // Where the next slice starts: the index of a gap, and the offset in the skeleton.
    private int _next;
    private int _skeletonOffset;

    /// <summary>The response without its rows.</summary>
    public byte[] Skeleton { get; set; } = [];

    /// <summary>Whether the response has no rows.</summary>
    public bool IsEmpty => _gaps.Count == 0;

    /// <summary>Leaves a gap for a row as the next value.</summary>
    public void Add(Utf8JsonWriter json, Row row, RowForm form, bool keysOnly)
    {
        // Write a single digit as a placeholder, so that the JSON writer adds the commas, and record the digit's
        // offset.
        json.WriteNumberValue(0);
        _gaps.Add(new Gap((int)json.BytesCommitted + json.BytesPending - 1, row, form, keysOnly));
    }

    /// <summary>
    /// Writes the next slice, which ends after the row that brings it to <paramref name="max"/> bytes.
    /// </summary>
    /// <returns>Whether it was the last.</returns>
    public bool WriteSlice(IBufferWriter<byte> output, long max)
    {
        using var json = new Utf8JsonWriter(output, JsonText.Options);
        for (var written = 0L; _next < _gaps.Count; _next++)
        {
            if (written >= max)
            {
                return false;
            }

            var (at, row, form, keysOnly) = _gaps[_next];
            output.Write(Skeleton.AsSpan(_skeletonOffset..at));
            ItemWriter.Write(json, row, form, keysOnly);
            json.Flush();
            written += json.BytesCommitted;
            _skeletonOffset = at + 1; // Skip the placeholder.
            json.Reset();
        }

        output.Write(Skeleton.AsSpan(_skeletonOffset));
        return true;
    }

    private readonly record struct Gap(int At, Row Row, RowForm Form, bool KeysOnly);
}
