namespace RaftCluster.Node.Platform.Budgets;

/// <summary>
/// Reserves memory for the unsent part (slice) of a long response, such as a list or a feed. The writer reserves before
/// each row, ends the slice when the budget rejects that, and releases everything once the client has read the slice.
/// So it never waits for memory while it holds some. Not thread-safe.
/// </summary>
/// <param name="owner">Whose share it counts against.</param>
internal sealed class ResponseSlice(MemoryBudget pool, string? owner) : IDisposable
{
    /// <summary>
    /// A response up to this length needs no reservation: the fixed charge for each open request covers it.
    /// </summary>
    public const int UnchargedBytes = 8 << 10;

    /// <summary>The maximum number of bytes that one byte of text takes when escaped in JSON.</summary>
    public const int MaxEscapedBytes = 6;

    /// <summary>The reservation grows in steps of this size, rather than for each row.</summary>
    private const int Step = 16 << 10;

    private Reservation? _memory;

    // The length of the row that TryAdd has rejected; 0 for none.
    private long _rejectedRowBytes;

    public bool HoldsMemory => Reserved > 0;

    /// <summary>Whether the slice ended before a row, for lack of memory.</summary>
    public bool LacksMemory => _rejectedRowBytes > 0;

    private long Reserved => _memory?.Amount ?? 0;

    /// <summary>Reserves for a row that is about to be written.</summary>
    /// <param name="unsent">How many bytes the slice has already.</param>
    /// <param name="length">How many the row can add at most.</param>
    /// <returns>False when the slice must end before this row.</returns>
    public bool TryAdd(long unsent, long length)
    {
        _rejectedRowBytes = TryReserve(unsent + length) ? 0 : length;
        return !LacksMemory;
    }

    /// <summary>Shrinks the reservation to at most this many bytes, and to nothing if so few need none.</summary>
    public void ShrinkTo(long bytes) => _memory?.Resize(bytes > UnchargedBytes ? Math.Min(bytes, Reserved) : 0);

    /// <summary>
    /// Waits for memory for the row that <see cref="TryAdd"/> rejected. Call it after the previous slice was sent.
    /// </summary>
    /// <returns>False if the wait timed out or was cancelled.</returns>
    public async ValueTask<bool> WaitAsync(TimeSpan timeout, TimeProvider time, CancellationToken cancellation)
    {
        var rowBytes = _rejectedRowBytes;
        _rejectedRowBytes = 0;
        return TryReserve(rowBytes) || await _memory!.TryResizeAsync(rowBytes, timeout, time, cancellation);
    }

    public void Dispose() => _memory?.Dispose();

    private bool TryReserve(long bytes)
    {
        if (bytes <= Math.Max(Reserved, UnchargedBytes))
        {
            return true;
        }

        _memory ??= pool.Open(owner);
        // OrAlone lets it exceed the budget if it is the only large reservation, so that one row always gets through.
        return _memory.TryResize(Math.Max(bytes, Reserved + Step), Admission.OrAlone);
    }
}
