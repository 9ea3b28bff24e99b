using System.Buffers;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Core.Changes;

/// <summary>
/// Writes the changes that one reader wants as events, one for each transaction. The output is sent in slices of about
/// <see cref="SliceBytes"/>. A slice may end in the middle of an event: a range delete of a million rows is sent as it
/// is read.
/// </summary>
internal sealed class FeedEvents(ChangeFilter filter, RowShaper shaper) : IEventReceiver, IFeedEvents
{
    /// <summary>How much is written from one view before it is sent.</summary>
    public const long SliceBytes = 128 << 10;

    private IFeedOutput _output = null!;
    private ChangeJson? _json;

    // Where the partly written event continues; null between two events.
    private IBufferWriter<byte>? _open;

    private long _fullAtByteCount;

    /// <summary>Whether an event is partly written.</summary>
    public bool IsInsideTransaction => _open is not null;

    public bool IsFull => _output.Written >= _fullAtByteCount;

    public bool LacksMemory => _output.LacksMemory;

    /// <summary>Begins a slice.</summary>
    public void Begin(IFeedOutput output)
    {
        _output = output;
        _fullAtByteCount = output.Written + SliceBytes;
    }

    /// <summary>Writes a whole transaction that was rendered once for all readers.</summary>
    /// <returns>False if there is no memory for it. The next slice then starts with it.</returns>
    public bool Receive(RenderedEvent rendered) => _output.Write(rendered, filter);

    /// <summary>Adds one change to its transaction's event.</summary>
    /// <returns>False to end the slice here: there is no memory for the change, or the event is too long.</returns>
    public bool Receive(IChangeIterator change)
    {
        var (before, after) = shaper.Read(change);
        if (!_output.TryReserve(ChangeJson.MaxLengthOf(before, after)))
        {
            return false;
        }

        if (_open is null)
        {
            _open = _output.BeginEvent(change.Revision);
            ChangeJson.WriteHead(_open, change.Revision, change.Term, change.Index, change.Time);
        }
        else
        {
            _open.Write(","u8);
        }

        _json ??= new ChangeJson();
        _json.WriteChange(_open, change, (before, after));

        // A full slice normally ends between two events. Only an event that overruns it by another slice is split.
        return _output.Written < _fullAtByteCount + SliceBytes;
    }

    public void EndTransaction()
    {
        if (_open is not null)
        {
            _open.Write(ChangeJson.Tail);
            _output.EndEvent();
            _open = null;
        }
    }

    public void Dispose() => _json?.Dispose();
}
