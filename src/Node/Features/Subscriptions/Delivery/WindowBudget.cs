using RaftCluster.Node.Platform.Budgets;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>
/// Limits the memory of one <see cref="EventWindow"/>, the unfinished events that the leader has loaded for a
/// subscription. All windows share one pool. Not thread-safe.
/// </summary>
/// <remarks>
/// A window has consumers if workers or a webhook are taking its events. Large windows without consumers may fill half
/// of the pool, and those with consumers three quarters. The last quarter gives every subscription a small window, so
/// that none starves. The pool can be overdrawn, which makes its available size negative.
/// </remarks>
internal sealed class WindowBudget(MemoryBudget pool) : IDisposable
{
    /// <summary>The reservation changes in such steps, since each change takes the lock of all budgets.</summary>
    private const int Step = 4 << 10;

    private readonly Reservation _reserved = pool.Open();
    private bool _isDisposed;

    /// <summary>
    /// The pool's present size: what it uses plus what it could still reserve. That varies with what the node's other
    /// pools use, but a part is guaranteed.
    /// </summary>
    private long Total => Math.Max(pool.Guaranteed, pool.Used + pool.Available);

    /// <summary>
    /// The bytes that every window may reach: an equal share of the last quarter, less one step, because its last event
    /// may start another step.
    /// </summary>
    private long SmallWindow => Math.Max(Step, (Total / 4 / SubscriptionManager.MaxSubscriptions) - Step);

    private long AvailableBeforeLastQuarter => pool.Available - (Total / 4);

    public void Resize(long bytes) => _reserved.Resize(_isDisposed ? 0 : (bytes + Step - 1) / Step * Step);

    /// <summary>Whether a window of a size may read one more event.</summary>
    public bool MayGrow(long bytes, bool hasConsumers) =>
        (IsSmall: bytes < SmallWindow, hasConsumers) switch
        {
            // Only events that wait for a retry make a window this large. They leave half of the pool to the others.
            _ when bytes >= EventWindow.MaxBytes && pool.Available <= Total / 2 => false,

            // A large window leaves the last quarter free, and as much again as it has itself, so that it can't take
            // the memory of the others. Alone in a pool of 16 MiB it stops at 6 MiB, which leaves 4 + 6 free.
            (IsSmall: false, hasConsumers: true) => bytes < AvailableBeforeLastQuarter,
            (IsSmall: false, hasConsumers: false) => pool.Available > Total / 2,

            // A small window still needs a limit, because one event with a long key can be far larger than SmallWindow.
            // With consumers, it may grow until the windows together use twice the pool's size. Without consumers, it
            // leaves an eighth of the pool to the windows that have some.
            (IsSmall: true, hasConsumers: true) => pool.Available > -Total,
            (IsSmall: true, hasConsumers: false) => pool.Available > Total / 8,
        };

    /// <summary>Whether dead letters that take so many bytes may be added.</summary>
    public bool MayAdd(long bytes) => bytes < SmallWindow || bytes < AvailableBeforeLastQuarter;

    /// <summary>
    /// Whether a window of this size may restore one more event from the progress that the former leader saved.
    /// Refusing would deliver finished events again, so this may overdraw the pool by half of its size.
    /// </summary>
    public bool MayLoad(long bytes) => bytes < SmallWindow || pool.Available > -Total / 2;

    /// <summary>Releases the reservation for good.</summary>
    public void Dispose()
    {
        _isDisposed = true;
        _reserved.Dispose();
    }
}
