namespace RaftCluster.Node.Budgets;

/// <summary>
/// The unsent part of a response that goes out in slices: a list, or a feed. Its writer asks before each row, ends the
/// slice when the budget has nothing for it, and gives all back once the client has read the slice. So it never waits
/// while it holds memory. For one task.
/// </summary>
/// <param name="pool">The budget.</param>
/// <param name="owner">Whose share it counts against.</param>
internal sealed class ResponseSlice(MemoryBudget pool, string? owner) : IDisposable
{
    /// <summary>A response up to this length is part of what each open request is charged anyway.</summary>
    public const int Free = 8 << 10;

    /// <summary>A byte of text takes at most so many bytes in JSON.</summary>
    public const int Escaped = 6;

    /// <summary>It reserves in such steps, not for each row.</summary>
    private const int Step = 16 << 10;

    private Reservation? _memory;
    private long _wanted;

    /// <summary>Whether it has reserved something.</summary>
    public bool HoldsMemory => Reserved > 0;

    /// <summary>Whether the slice ended before a row, for lack of memory.</summary>
    public bool LacksMemory => _wanted > 0;

    private long Reserved => _memory?.Amount ?? 0;

    /// <summary>Reserves for a row that is about to be written.</summary>
    /// <param name="unsent">How many bytes the slice has already.</param>
    /// <param name="length">How many the row can add at most.</param>
    /// <returns>False when the slice must end before this row.</returns>
    public bool TryAdd(long unsent, long length)
    {
        _wanted = TryHold(unsent + length) ? 0 : length;
        return !LacksMemory;
    }

    /// <summary>Gives back what it has beyond so many bytes.</summary>
    public void Keep(long bytes) => _memory?.Resize(bytes > Free ? Math.Min(bytes, Reserved) : 0);

    /// <summary>Reserves for the row that got nothing, after the slice before it was sent.</summary>
    /// <returns>False when no memory came in time.</returns>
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
            await _memory!.ResizeAsync(wanted, stop.Token);
            return true;
        }
        catch (OperationCanceledException)
        {
            return false;
        }
    }

    /// <inheritdoc/>
    public void Dispose() => _memory?.Dispose();

    private bool TryHold(long bytes)
    {
        if (bytes <= Math.Max(Reserved, Free))
        {
            return true;
        }

        _memory ??= pool.Open(owner);
        return _memory.TryResize(Math.Max(bytes, Reserved + Step), Admission.OrAlone);
    }
}
