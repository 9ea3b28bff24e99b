using System.Buffers;
using System.Text;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Core.Changes;

/// <summary>
/// Writes the initial rows of a feed: every row that a reader wants, as of one revision. It works in slices, each from
/// its own view. Each event has several rows. A reader resumes among them by a <see cref="SnapshotPosition"/>.
/// </summary>
/// <param name="filter">The reader's filter. Its kinds of change are ignored.</param>
/// <param name="enveloped">
/// For a feed in Debezium's format, the writer that makes each row an event of its own; otherwise null. The caller
/// starts each of that writer's slices.
/// </param>
internal sealed class SnapshotRows(ChangeFilter filter, RowShaper shaper, DebeziumEvents? enveloped = null)
    : IDisposable
{
    private const int MaxRowsInEvent = 256;
    private const long MaxBytesInEvent = 32 << 10;

    private readonly ChangeJson _json = new();
    private AppliedPosition? _position;
    private IReadOnlyList<string> _tables = [];

    // Where the next slice starts: an index into _tables, and the keys of that table that are not written yet.
    private int _table;
    private KeyRange _rest;

    // The event that is being written (null for none), its rows, and the count of written bytes at which it is full.
    private IBufferWriter<byte>? _open;
    private int _rowsInEvent;
    private long _eventEnd;

    /// <summary>Where an interrupted reader continues; null to send all rows at the newest revision.</summary>
    public SnapshotPosition? ResumeAt { get; init; }

    /// <summary>The revision of all rows, once it has begun.</summary>
    public long Revision => _position!.Value.Revision;

    /// <summary>Fixes the revision and the tables, at the first call.</summary>
    /// <returns>Whether this view still has that revision.</returns>
    public bool Begin(IRowReader view)
    {
        if (_position is null)
        {
            _position = view.Position;
            _tables = filter.TableName is { } table
                ? [table]
                : [.. view.Tables().Where(name => filter.WantsTable(Encoding.UTF8.GetBytes(name)))];
            _rest = KeyRange.Prefix(filter.Prefix);
            if (ResumeAt is { } resumeAt)
            {
                SkipTo(resumeAt);
            }
        }

        return Revision >= view.OldestRevision;
    }

    /// <summary>Writes a slice.</summary>
    /// <returns>Whether it was the last.</returns>
    public bool Write(IFeedOutput output, IRowReader view, long maxBytes)
    {
        var end = output.Written + maxBytes;
        for (; _table < _tables.Count; _table++, _rest = KeyRange.Prefix(filter.Prefix))
        {
            var name = Encoding.UTF8.GetBytes(_tables[_table]);
            foreach (var stored in view.Range(_tables[_table], _rest, Revision))
            {
                var row = shaper.Shape(view, name, Revision, stored)!;
                if (!output.TryReserve(ChangeJson.MaxLengthOf(before: null, row)))
                {
                    // There is no memory for this row, so the next slice starts with it.
                    _rest = _rest with
                    {
                        Start = row.Key.ToArray(),
                    };
                    EndEvent(output);
                    return false;
                }

                Write(output, name, row);
                if (output.Written >= end)
                {
                    _rest = _rest with { Start = KeyAfter(row.Key.Span) };
                    EndEvent(output);
                    return false;
                }
            }
        }

        EndEvent(output);
        return true;
    }

    public void Dispose() => _json.Dispose();

    /// <summary>The smallest key that sorts after a key: the same bytes and a zero.</summary>
    private static byte[] KeyAfter(ReadOnlySpan<byte> key) => [.. key, 0];

    /// <summary>
    /// Skips the rows that a resuming reader already has. The position comes from the client, so it may only narrow
    /// what the filter selects.
    /// </summary>
    private void SkipTo(SnapshotPosition position)
    {
        _position = _position!.Value with { Revision = position.Revision };
        _tables = [.. _tables.Where(table => !position.HasPassed(table))];
        if (_tables.Count > 0 && _tables[0] == position.Table)
        {
            _rest = _rest with { Start = _rest.Clamp(KeyAfter(position.Key.Span)) };
        }
    }

    private void Write(IFeedOutput output, ReadOnlySpan<byte> table, Row row)
    {
        if (enveloped is not null)
        {
            enveloped.WriteRow(table, row, _position!.Value);
            return;
        }

        if (_open is null)
        {
            var at = _position!.Value;

            // The event gets no id, because a reader that resumed at this revision would miss the remaining rows.
            _open = output.BeginEvent(revision: 0);
            _rowsInEvent = 0;
            _eventEnd = output.Written + MaxBytesInEvent;
            ChangeJson.WriteHead(_open, at.Revision, at.Term, at.Index, at.Time);
        }
        else
        {
            _open.Write(","u8);
        }

        _json.WriteRow(_open, table, row);
        if (++_rowsInEvent == MaxRowsInEvent || output.Written >= _eventEnd)
        {
            EndEvent(output);
        }
    }

    public void EndEvent(IFeedOutput output)
    {
        if (_open is not null)
        {
            _open.Write(ChangeJson.Tail);
            output.EndEvent();
            _open = null;
        }
    }
}
