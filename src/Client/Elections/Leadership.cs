using System.Text;

namespace RaftCluster.Client;

/// <summary>
/// Represents leadership of an election, until it is resigned or lost. An election is a lock, and its holder is the
/// leader.
/// </summary>
public class Leadership : IAsyncDisposable
{
    private readonly LockHandle _held;
    private readonly RowCalls _kv;

    /// <summary>Creates an instance for mocking. A test double must override the members that the test calls.</summary>
    protected Leadership()
    {
        _held = null!;
        _kv = null!;
    }

    internal Leadership(LockHandle held, RowCalls kv)
    {
        _held = held;
        _kv = kv;
    }

    /// <summary>The election's name.</summary>
    public virtual string Name => _held.Name;

    /// <summary>
    /// The fence to pass in <see cref="WriteOptions.Fences"/> with every write that only the leader may make.
    /// </summary>
    public virtual Fence Fence => _held.Fence;

    /// <summary>Cancelled when leadership was lost, or may have been; see <see cref="LockHandle.Lost"/>.</summary>
    public virtual CancellationToken Lost => _held.Lost;

    /// <summary>How long the leadership lasts without another renewal; zero once it is lost or resigned.</summary>
    public virtual TimeSpan TimeLeft => _held.TimeLeft;

    /// <summary>Publishes a new value for the leader.</summary>
    /// <param name="value">The value for other clients to read.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <exception cref="FencedException">Leadership was lost.</exception>
    public virtual async Task ProclaimAsync(string value, CancellationToken cancellation = default)
    {
        // The lease removes the value when the leadership ends, and the fence rejects a write of a former leader.
        var options = new WriteOptions
        {
            ContentType = "text/plain; charset=utf-8",
            Lease = _held.Lease,
            Fences = [Fence],
        };
        _ = await _kv.PutAsync(KeyOf(Name), Encoding.UTF8.GetBytes(value), options, cancellation);
    }

    /// <summary>Resigns, so that the next candidate becomes leader.</summary>
    /// <param name="cancellation">Cancels the call. Leadership then ends when its time to live expires.</param>
    /// <returns>Whether the caller was still the leader.</returns>
    public virtual Task<bool> ResignAsync(CancellationToken cancellation = default) => _held.ReleaseAsync(cancellation);

    /// <summary>
    /// Resigns, as <see cref="ResignAsync"/> does. If the cluster is unreachable, leadership ends when its time to live
    /// expires.
    /// </summary>
    public virtual ValueTask DisposeAsync()
    {
        GC.SuppressFinalize(this);
        return _held.DisposeAsync();
    }

    /// <summary>The key, in <c>kv</c>, of the value that an election's leader publishes.</summary>
    internal static string KeyOf(string election)
    {
        ArgumentException.ThrowIfNullOrEmpty(election);
        return $"elections/{election}";
    }
}
