using RaftCluster.Node.Platform.Budgets;

namespace RaftCluster.Node.Features.Documents;

/// <summary>
/// The memory of a long message for several editors. It is charged once, until the last of them has been sent the
/// message.
/// </summary>
internal sealed class SharedMessage(Reservation reservation)
{
    /// <summary>
    /// The reference count. The first reference is that of the creator, which releases it after queueing the message.
    /// </summary>
    private int _users = 1;

    public void Retain() => Interlocked.Increment(ref _users);

    public void Release()
    {
        if (Interlocked.Decrement(ref _users) == 0)
        {
            reservation.Dispose();
        }
    }
}

/// <summary>
/// The memory that a room (an open document) has reserved in the node's budget. It counts against the share of the
/// token that opened the room. If that share is used up, it moves to the token of an editor that may write.
/// </summary>
/// <param name="state">For what it knows of its rows and its editors, and the updates that wait to be stored.</param>
/// <param name="messages">The pool for what waits to be sent.</param>
internal sealed class RoomMemory(Reservation state, MemoryBudget messages)
{
    /// <summary>Reservations grow in steps, because each change takes a node-wide lock.</summary>
    private const int Step = 4 << 10;

    private Reservation _state = state;

    /// <summary>
    /// Creates the memory of a room that has no budget. The limit is low enough that sums do not overflow.
    /// </summary>
    public static RoomMemory Unlimited()
    {
        var all = new MemoryBudget("unlimited", long.MaxValue / 4);
        return new RoomMemory(all.Open(), all);
    }

    /// <summary>
    /// Resizes the reservation, and returns whether that fits. Each token (an owner) may use only a share of the
    /// budget. If the current owner's is used up, the charge moves to that of an editor that may write.
    /// </summary>
    public bool TryResize(long bytes, Admission admission, List<Editor> editors)
    {
        var amount = (bytes + Step - 1) / Step * Step;
        if (_state.TryResize(amount, admission))
        {
            return true;
        }

        var writers = editors.Where(static editor => editor.MayWrite).Select(static editor => editor.Owner);
        foreach (var owner in writers.Distinct().Where(owner => owner != _state.Owner))
        {
            var moved = _state.Pool.Open(owner);
            if (moved.TryResize(amount, admission))
            {
                _state.Dispose();
                _state = moved;
                return true;
            }
        }

        return false;
    }

    public void Release() => _state.Dispose();

    /// <summary>
    /// Charges a long message once for all its receivers. <c>OrAlone</c> lets it exceed the limits if it is the only
    /// large reservation, because a message can't be split.
    /// </summary>
    /// <returns>Null when there is no memory for the message.</returns>
    public SharedMessage? TryShare(byte[] message)
    {
        var reservation = messages.Open(_state.Owner);
        return reservation.TryResize(message.Length, Admission.OrAlone) ? new SharedMessage(reservation) : null;
    }
}
