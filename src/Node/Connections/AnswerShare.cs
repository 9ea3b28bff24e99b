namespace RaftCluster.Node.Connections;

/// <summary>
/// The room that one answer in slices holds: a list, or a feed. Its writer asks before each row, ends the slice when
/// there is no room, and gives all back once the client has taken the slice. So it never waits while it holds room.
/// For one task.
/// </summary>
/// <param name="room">The room that such answers share.</param>
internal sealed class AnswerShare(AnswerRoom room) : IDisposable
{
    /// <summary>A byte of text takes at most so many bytes in JSON.</summary>
    public const int Escaped = 6;

    /// <summary>Room is taken in such steps, not for each row.</summary>
    private const int Step = 16 << 10;

    private long _taken;
    private long _wanted;

    /// <summary>Whether it holds some of the room.</summary>
    public bool HoldsRoom => _taken > 0;

    /// <summary>Whether the slice ended before a row, for lack of room.</summary>
    public bool LacksRoom => _wanted > 0;

    /// <summary>Takes room for a row that is about to be written.</summary>
    /// <param name="unsent">How many bytes the slice has already.</param>
    /// <param name="length">How many the row can add at most.</param>
    /// <returns>False when the slice must end before this row.</returns>
    public bool TryAdd(long unsent, long length)
    {
        _wanted = TryHold(unsent + length) ? 0 : length;
        return !LacksRoom;
    }

    /// <summary>Gives back the room beyond so many bytes.</summary>
    public void Keep(long bytes)
    {
        var kept = bytes > AnswerRoom.Tiny ? Math.Min(bytes, _taken) : 0;
        if (kept < _taken)
        {
            room.Return(_taken - kept);
            _taken = kept;
        }
    }

    /// <summary>Takes room for the row that had none, after the slice before it was sent.</summary>
    /// <returns>False when no room came in time.</returns>
    public async ValueTask<bool> WaitAsync(TimeSpan longest, TimeProvider time, CancellationToken cancellation)
    {
        var wanted = _wanted;
        _wanted = 0;
        if (TryHold(wanted))
        {
            return true;
        }

        using var late = new CancellationTokenSource(longest, time);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(late.Token, cancellation);
        try
        {
            do
            {
                await room.WaitAsync(stop.Token);
            }
            while (!TryHold(wanted));
            return true;
        }
        catch (OperationCanceledException)
        {
            return false;
        }
    }

    /// <inheritdoc/>
    public void Dispose() => Keep(0);

    private bool TryHold(long bytes)
    {
        if (bytes <= Math.Max(_taken, AnswerRoom.Tiny))
        {
            return true;
        }

        var more = Math.Max(bytes - _taken, Step);
        var isTaken = room.TryEnter(bytes, more);
        _taken += isTaken ? more : 0;
        return isTaken;
    }
}
