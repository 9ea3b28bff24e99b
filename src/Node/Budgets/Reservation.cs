namespace RaftCluster.Node.Budgets;

/// <summary>When a reservation may grow.</summary>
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
    /// Always. This is for bytes that are in memory already; others are rejected until they are gone.
    /// </summary>
    Always,
}

/// <summary>
/// A part of a <see cref="MemoryBudget"/>, held until it is disposed. It may be disposed twice, and used again after
/// that. One task at a time may change its size.
/// </summary>
/// <param name="pool">The pool.</param>
/// <param name="owner">Whose share it counts against; null for nobody's.</param>
internal sealed class Reservation(MemoryBudget pool, string? owner) : IDisposable
{
    /// <summary>The pool.</summary>
    public MemoryBudget Pool => pool;

    /// <summary>Whose share it counts against; null for nobody's.</summary>
    public string? Owner => owner;

    /// <summary>Its size. Only the pool sets it, under its lock.</summary>
    public long Amount { get; internal set; }

    /// <summary>Sets its size. When that is rejected it keeps what it has. Shrinking always succeeds.</summary>
    public bool TryResize(long amount, Admission admission = Admission.Strict) =>
        amount == Amount || pool.TryResize(this, amount, admission);

    /// <summary>Adds to its size.</summary>
    public bool TryGrow(long more, Admission admission = Admission.Strict) => TryResize(Amount + more, admission);

    /// <summary>Sets its size, even beyond the budget: for shrinking, and for what is in memory already.</summary>
    public void Resize(long amount) => _ = TryResize(amount, Admission.Always);

    /// <summary>
    /// Waits until it has a size, admitted as <see cref="Admission.OrAlone"/>. Wait with an empty reservation where you
    /// can: two tasks that each hold a part and wait for more may block each other.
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

    /// <summary>Gives everything back.</summary>
    public void Dispose() => Resize(0);
}
