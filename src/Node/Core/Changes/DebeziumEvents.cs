using System.Buffers;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Core.Changes;

/// <summary>
/// Writes each change that one reader wants as an event of its own, in Debezium's envelope. It leaves system tables out
/// unless the reader names one: a sink would make tables of them.
/// </summary>
/// <remarks>
/// A reader can resume only after a complete transaction, so only a transaction's last event gets an id. Which change
/// is the last is not known when it arrives, so each is held back until the next call. If revision 7 changes a and b,
/// <see cref="Receive"/> first holds a. Its second call writes a without an id, and holds b. Then
/// <see cref="EndTransaction"/> writes b with the id 7.
/// </remarks>
/// <param name="envelope">Writes the envelopes.</param>
internal sealed class DebeziumEvents(ChangeFilter filter, DebeziumJson envelope, RowShaper shaper) : IFeedEvents
{
    private const int MaxRetainedCapacity = 64 << 10;

    private readonly ChangeJson _json = new();
    private IFeedOutput _output = null!;

    // The change that is held back, in the node's own JSON, from which the envelope copies its fields.
    private ArrayBufferWriter<byte> _heldJson = new();

    // The output's byte count at which this slice (what is sent at once) is full.
    private long _sliceEnd;

    // The revision and the time, in microseconds, of the change that is held back; null if none is.
    private (long Revision, long Time)? _held;

    // Some changes of a transaction are written, and there is no memory for the next one.
    private bool _isInterrupted;

    public bool IsInsideTransaction => _held is not null || _isInterrupted;

    public bool LacksMemory => _output.LacksMemory;

    public bool IsFull => _output.Written >= _sliceEnd;

    public void Begin(IFeedOutput output)
    {
        _output = output;
        _sliceEnd = output.Written + FeedEvents.SliceBytes;
    }

    /// <summary>Writes the change that was held back, and holds back this one.</summary>
    /// <returns>False to end the slice here: it is full, or there is no memory for this change.</returns>
    public bool Receive(IChangeIterator change)
    {
        if (!Includes(change.Table))
        {
            return !IsFull;
        }

        // Writing the held change clears _held. Remember the open transaction, in case the reservation below fails.
        _isInterrupted = IsInsideTransaction;
        WriteHeld(isLast: false);
        var (before, after) = shaper.Read(change);
        if (!_output.TryReserve(ChangeJson.MaxLengthOf(before, after)))
        {
            return false;
        }

        _json.WriteChange(_heldJson, change, (before, after));
        _held = (change.Revision, change.Time);
        _isInterrupted = false;
        // The output counts the change that is held back against its memory budget too.
        _output.PendingBytes = _heldJson.WrittenCount;
        return !IsFull;
    }

    /// <summary>Writes a row's state at a position.</summary>
    public void WriteRow(ReadOnlySpan<byte> table, Row row, AppliedPosition position)
    {
        if (Includes(table))
        {
            _json.WriteRow(_heldJson, table, row);
            _held = (position.Revision, position.Time);
            WriteHeld(isLast: false);
        }
    }

    public void EndTransaction() => WriteHeld(isLast: true);

    public void Dispose() => _json.Dispose();

    private bool Includes(ReadOnlySpan<byte> table) => filter.Table is not null || table is not [(byte)'$', ..];

    private void WriteHeld(bool isLast)
    {
        if (_held is not var (revision, time))
        {
            return;
        }

        var fields = EventFields.Read(_heldJson.WrittenSpan);
        fields.Revision = revision;
        fields.Milliseconds = time / 1000;
        // The event's id is its revision, or 0 for none.
        envelope.Write(_output.BeginEvent(isLast ? revision : 0), fields);
        _output.EndEvent();
        _held = null;
        _output.PendingBytes = 0;
        _heldJson = _heldJson.Capacity > MaxRetainedCapacity ? new() : _heldJson;
        _heldJson.ResetWrittenCount();
    }
}
