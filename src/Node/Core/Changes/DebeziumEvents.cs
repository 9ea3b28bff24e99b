using System.Buffers;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Core.Changes;

/// <summary>
/// Writes each change that one reader wants as an event of its own, in Debezium's envelope. It leaves system tables out
/// unless the reader names one: a sink would make tables of them.
/// </summary>
/// <param name="filter">What the reader wants.</param>
/// <param name="envelope">Writes the envelopes.</param>
/// <param name="shaper">Reads the rows.</param>
internal sealed class DebeziumEvents(ChangeFilter filter, DebeziumJson envelope, RowShaper shaper) : IFeedEvents
{
    private const int MaxRetainedCapacity = 64 << 10;

    private readonly ChangeJson _json = new();
    private IFeedOutput _output = null!;

    // The change that is held back, in the node's own JSON, from which the envelope copies its fields.
    private ArrayBufferWriter<byte> _change = new();

    // The output's byte count at which this slice (what is sent at once) is full.
    private long _end;

    // The revision and the time, in microseconds, of the newest change, which is held back. A reader can resume only
    // after a transaction's last change, so only that event gets an id, and the next call shows whether this one is
    // last.
    private (long Revision, long Time)? _waiting;

    // Some changes of a transaction are written, and there is no memory for the next one.
    private bool _isInterrupted;

    /// <inheritdoc/>
    public bool IsInsideTransaction => _waiting is not null || _isInterrupted;

    /// <inheritdoc/>
    public bool LacksMemory => _output.LacksMemory;

    /// <inheritdoc/>
    public bool IsFull => _output.Written >= _end;

    /// <inheritdoc/>
    public void Begin(IFeedOutput output)
    {
        _output = output;
        _end = output.Written + FeedEvents.SliceBytes;
    }

    /// <summary>Writes the change that was held back, and holds back this one.</summary>
    /// <returns>False to end the slice here: it is full, or there is no memory for this change.</returns>
    public bool Receive(IChangeIterator change)
    {
        if (!Includes(change.Table))
        {
            return !IsFull;
        }

        // This stays set only if the reservation below fails.
        _isInterrupted = IsInsideTransaction;
        WriteWaiting(isLast: false);
        var (before, after) = shaper.Read(change);
        if (!_output.TryReserve(ChangeJson.MaxLengthOf(before, after)))
        {
            return false;
        }

        _json.WriteChange(_change, change, (before, after));
        _waiting = (change.Revision, change.Time);
        _isInterrupted = false;
        // The output counts the change that is held back against its memory budget too.
        _output.PendingBytes = _change.WrittenCount;
        return !IsFull;
    }

    /// <summary>Writes a row's state at a position.</summary>
    public void WriteRow(ReadOnlySpan<byte> table, Row row, AppliedPosition position)
    {
        if (Includes(table))
        {
            _json.WriteRow(_change, table, row);
            _waiting = (position.Revision, position.Time);
            WriteWaiting(isLast: false);
        }
    }

    /// <inheritdoc/>
    public void EndTransaction() => WriteWaiting(isLast: true);

    /// <inheritdoc/>
    public void Dispose() => _json.Dispose();

    private bool Includes(ReadOnlySpan<byte> table) => filter.Table is not null || table is not [(byte)'$', ..];

    private void WriteWaiting(bool isLast)
    {
        if (_waiting is not var (revision, time))
        {
            return;
        }

        var fields = EventFields.Read(_change.WrittenSpan);
        fields.Revision = revision;
        fields.Milliseconds = time / 1000;
        // The event's id is its revision, or 0 for none.
        envelope.Write(_output.BeginEvent(isLast ? revision : 0), fields);
        _output.EndEvent();
        _waiting = null;
        _output.PendingBytes = 0;
        _change = _change.Capacity > MaxRetainedCapacity ? new() : _change;
        _change.ResetWrittenCount();
    }
}
