using RaftCluster.Shared;

namespace RaftCluster.Client;

/// <summary>
/// Optimistic read-modify-write: reads a row, changes it, and writes it if it is unchanged since the read. Retries
/// until that succeeds.
/// </summary>
internal static class RowUpdate
{
    private static readonly TimeSpan _firstPause = TimeSpan.FromMilliseconds(2);
    private static readonly TimeSpan _maxPause = TimeSpan.FromMilliseconds(250);

    internal static async Task<Row> RunAsync(
        Func<string, ReadOptions?, CancellationToken, Task<GetResult>> get,
        Func<string, ReadOnlyMemory<byte>, WriteOptions?, CancellationToken, Task<PutResult>> put,
        string key,
        Func<Row?, ReadOnlyMemory<byte>> change,
        WriteOptions? options,
        CancellationToken cancellationToken
    )
    {
        ArgumentNullException.ThrowIfNull(change);
        return (await TryAsync(get, put, key, read => change(read), options, cancellationToken))!;
    }

    /// <summary>Writes nothing and returns null if the change returns null.</summary>
    internal static async Task<Row?> TryAsync(
        Func<string, ReadOptions?, CancellationToken, Task<GetResult>> get,
        Func<string, ReadOnlyMemory<byte>, WriteOptions?, CancellationToken, Task<PutResult>> put,
        string key,
        Func<Row?, ReadOnlyMemory<byte>?> change,
        WriteOptions? options,
        CancellationToken cancellationToken
    )
    {
        using var scope = CallScope.Begin();
        options ??= WriteOptions.Default;
        if (options.When != Precondition.None || options.Idempotency.IsGiven || options.Durability != Durability.Quorum)
        {
            throw new ArgumentException(
                "The options of an update must not set a precondition, an idempotency key "
                    + "or a durability: the update sets those itself.",
                nameof(options)
            );
        }

        var fresh = ReadBefore(options);
        for (var pauses = 0; ; pauses++)
        {
            var read = (await get(key, fresh, cancellationToken)).Row;
            if (CallScope.Outside(() => change(read)) is not { } value)
            {
                return null;
            }

            // A lost race must come back as a result and not as an exception, so that the loop can retry. The row keeps
            // its content type and its lease, unless the caller specifies others or a TTL.
            var write = options with
            {
                When = read is null ? Precondition.Absent : Precondition.AtRevision(read.Revision),
                ThrowOnRefusal = false,
                ContentType = options.ContentType ?? read?.ContentType,
                Lease = options.TimeToLive is null ? options.Lease ?? read?.Lease : options.Lease,
            };
            try
            {
                if (await put(key, value, write, cancellationToken) is PutResult.Written written)
                {
                    return new Row(key, value, write.ContentType, written.Revision, written.Version, Created: null)
                    {
                        Lease = write.Lease,
                        TimeLeft = TimeLeftAfter(write, read),
                    };
                }
            }
            catch (RaftClusterException ended) when (ended.Code is "lease-absent" && write.Lease != options.Lease)
            {
                // The lease was the row's and not the caller's. It ended after the read, which deleted the row, so
                // read again.
            }

            var pause = Backoff.Of(pauses, _firstPause, _maxPause, Random.Shared.NextDouble());
            await Task.Delay(pause, cancellationToken);
        }
    }

    /// <summary>The options of the read that a compare-and-swap starts with.</summary>
    internal static ReadOptions ReadBefore(WriteOptions write) =>
        new()
        {
            Consistency = Consistency.Linearizable,
            Patience = write.Patience,
            Session = write.Session,
        };

    /// <summary>
    /// Estimates the row's remaining time, which a put's response does not include. A row that keeps its lease has at
    /// most the time that was read.
    /// </summary>
    private static TimeSpan? TimeLeftAfter(WriteOptions write, Row? read) =>
        write.TimeToLive switch
        {
            null => write.Lease is not null && write.Lease == read?.Lease ? read.TimeLeft : null,
            var ttl => ttl == Timeout.InfiniteTimeSpan ? null : ttl,
        };
}
