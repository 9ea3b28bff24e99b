namespace RaftCluster.Node.Platform.Budgets;

internal enum Admission
{
    /// <summary>Only within its pool and its owner's share.</summary>
    Strict,

    /// <summary>
    /// Also beyond its owner's share if the owner holds nothing else, and beyond the pool if no other large reservation
    /// is in it. This is for one row or event, which can't be split and must get through on any node.
    /// </summary>
    OrAlone,

    /// <summary>
    /// Always. This is for bytes that are in memory already; other reservations are rejected until those are released.
    /// </summary>
    Always,
}

/// <summary>
/// An amount reserved from a <see cref="MemoryBudget"/> until it is disposed. It may be disposed twice, and used again
/// after that. Only one task at a time may change its size.
/// </summary>
/// <param name="owner">
/// The caller that it is charged to, which may use only a share of the pool; null for none.
/// </param>
internal sealed class Reservation(MemoryBudget pool, string? owner) : IDisposable
{
    public MemoryBudget Pool => pool;

    /// <summary>The owner whose share it counts against; null for none.</summary>
    public string? Owner => owner;

    /// <summary>Its size. Only the pool sets it, under its lock.</summary>
    public long Amount { get; internal set; }

    /// <summary>Sets its size. If that is rejected, the size is unchanged. Shrinking always succeeds.</summary>
    public bool TryResize(long amount, Admission admission = Admission.Strict) =>
        amount == Amount || pool.TryResize(this, amount, admission);

    /// <summary>Sets its size, even beyond the budget: for shrinking, and for what is in memory already.</summary>
    public void Resize(long amount) => _ = TryResize(amount, Admission.Always);

    /// <summary>
    /// Waits until it can be resized, admitted as <see cref="Admission.OrAlone"/>. Prefer to wait with an empty
    /// reservation: two tasks that each hold some memory and wait for more may block each other.
    /// </summary>
    /// <exception cref="OperationCanceledException">The wait was cancelled, and the size is as before.</exception>
    public ValueTask ResizeAsync(long amount, CancellationToken cancellation)
    {
        if (amount > Amount)
        {
            return pool.ResizeAsync(this, amount, cancellation);
        }

        Resize(amount);
        return default;
    }

    /// <summary>Waits as <see cref="ResizeAsync"/> does; false if the wait timed out or was cancelled.</summary>
    public async ValueTask<bool> TryResizeAsync(
        long amount,
        TimeSpan timeout,
        TimeProvider time,
        CancellationToken cancellation
    )
    {
        using var timer = new CancellationTokenSource(timeout > TimeSpan.Zero ? timeout : TimeSpan.Zero, time);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(timer.Token, cancellation);
        try
        {
            await ResizeAsync(amount, stop.Token);
            return true;
        }
        catch (OperationCanceledException)
        {
            return false;
        }
    }

    public void Dispose() => Resize(0);
}
