namespace RaftCluster.Node.Consensus;

/// <summary>Limits the disk space that an incremental backup's read view holds, until it is disposed.</summary>
/// <remarks>
/// RocksDB does not say how much a view pins. So a reader that advances is charged with the store's growth. One that
/// has stalled is charged with the whole store, because no deleted row can be reclaimed while its view is open.
/// </remarks>
public sealed class ViewHold(TimeProvider time) : IDisposable
{
    private static readonly TimeSpan _stalledAfter = TimeSpan.FromSeconds(30);

    private long? _firstStoreBytes;
    private (long Bytes, long At) _lastProgress = (0, time.GetTimestamp());
    private volatile bool _hasEnded;

    /// <summary>Returns how many bytes the reader has sent. Another thread calls it.</summary>
    public Func<long> Progress { get; set; } = static () => 0;

    /// <inheritdoc cref="RowSnapshot.Revoked"/>
    public CancellationToken Revoked => Revocation.Token;

    internal bool HasEnded => _hasEnded;

    // It has no timer to dispose of, and may be cancelled just after the reader has ended.
    private CancellationTokenSource Revocation { get; } = new();

    public void Dispose() => _hasEnded = true;

    internal void RevokeUnless(Func<long, bool> mayHold, long storeBytes)
    {
        _firstStoreBytes ??= storeBytes;
        if (Progress() is var sent && sent != _lastProgress.Bytes)
        {
            _lastProgress = (sent, time.GetTimestamp());
        }

        var isStalled = time.GetElapsedTime(_lastProgress.At) >= _stalledAfter;
        if (!mayHold(isStalled ? storeBytes : storeBytes - _firstStoreBytes.Value))
        {
            Revocation.Cancel();
        }
    }
}
