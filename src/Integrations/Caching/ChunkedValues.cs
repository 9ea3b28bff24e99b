using System.Collections.Concurrent;
using RaftCluster.Client;

namespace RaftCluster.Extensions.Caching;

/// <summary>
/// Stores cache values that are too large for one row as several chunks. The entry (the row under the cache key) then
/// holds only the value's unique id and its number of chunks. It is written after its chunks, so a reader never gets a
/// partial value or a mix of two. A chunk's key is <c>PREFIX/ID/NUMBER</c>, with one prefix for each cache key.
/// </summary>
/// <remarks>
/// The hard part is deleting chunks. Those that the entry does not refer to may be of a replaced value, or of a value
/// whose entry another process is about to write. In the cache's table a row's revision is the time of its write, in
/// microseconds, so it tells how old a chunk is.
/// </remarks>
internal sealed class ChunkedValues(CacheTable table)
{
    /// <summary>In base64 this fits a node's default limit of 1 MiB.</summary>
    internal const int ChunkLength = 512 * 1024;

    internal const int MaxChunks = 64;

    /// <summary>Milliseconds by which chunks outlive their entry, which is written later.</summary>
    private const long ChunkGraceMs = TimeSpan.MillisecondsPerMinute;

    /// <summary>Microseconds after which a chunk without an entry is considered abandoned by its writer.</summary>
    private const long AbandonedAfterMicroseconds = 10 * TimeSpan.MicrosecondsPerMinute;

    /// <summary>
    /// Replaces the chunk number in the key of a marker row, which records that the value's entry was written.
    /// </summary>
    private const string Finished = "finished";

    private const int MaxChunkedKeys = 10_000;

    /// <summary>
    /// The keys whose values were long when this process last read or wrote them. It is only a hint, which makes a
    /// write read the old entry first, so it is simply emptied when it grows too large.
    /// </summary>
    private readonly ConcurrentDictionary<string, bool> _chunkedKeys = new();

    internal bool IsKnownChunked(CacheKey key) => !_chunkedKeys.IsEmpty && _chunkedKeys.ContainsKey(key.Row);

    /// <summary>Writes a value's chunks. The caller then writes the entry.</summary>
    /// <returns>The entry that refers to the written chunks.</returns>
    internal async Task<CacheRow> WriteAsync(
        CacheKey key,
        CacheRow unchunked,
        long now,
        CancellationToken cancellationToken
    )
    {
        var value = unchunked.Value;
        var timeToLive = unchunked.Expiry.TimeToLive(now, ChunkGraceMs);
        var chunks = (value.Length + ChunkLength - 1) / ChunkLength;
        var entry = unchunked with { Value = default, Id = Guid.NewGuid().ToString("N"), Parts = chunks };
        RememberAsChunked(key);
        try
        {
            foreach (var row in Keys(key, entry))
            {
                var chunk = value[..Math.Min(ChunkLength, value.Length)];
                _ = await table.PutAsync(row, BareRow(chunk), timeToLive, cancellationToken);
                value = value[chunk.Length..];
            }
        }
        catch (Exception failed)
            when (failed is OperationCanceledException or RaftClusterException { Problem: not null })
        {
            // No entry will refer to these chunks. Without a Problem no node has responded, so a cleanup would probably
            // fail too.
            await RemoveAsync($"{key.ChunkPrefix}{entry.Id}/", CancellationToken.None);
            throw;
        }

        return entry;
    }

    /// <returns>The value; null if a chunk is missing.</returns>
    internal async Task<byte[]?> ReadAsync(CacheKey key, CacheRow entry, CancellationToken cancellationToken)
    {
        RememberAsChunked(key);
        using var value = new MemoryStream();
        foreach (var row in Keys(key, entry))
        {
            if (CacheRow.Read(await table.GetAsync(row, cancellationToken)) is not { } chunk)
            {
                return null;
            }

            value.Write(chunk.Value.Span);
        }

        return value.ToArray();
    }

    /// <summary>Extends the lifetime of a value's chunks along with that of its entry.</summary>
    internal async Task TouchAsync(CacheKey key, CacheRow entry, long now, CancellationToken cancellationToken)
    {
        foreach (var row in Keys(key, entry))
        {
            _ = await table.TouchAsync(row, entry.Expiry.TimeToLive(now, ChunkGraceMs), cancellationToken);
        }
    }

    /// <summary>
    /// Deletes the chunks that a write has made obsolete, and those that earlier writers left behind. A value is
    /// finished once its entry was written. If it is finished and not the current one, it never will be again.
    /// </summary>
    /// <remarks>
    /// For example, two processes read the entry of value A, and replace it with B and then C. Both know that A is
    /// finished. But C's writer can't tell whether the chunks of B are replaced or still wait for their entry, and the
    /// same holds the other way round. So each writer that sees such a third value marks its own as finished, and lists
    /// the chunks again. The last to do so sees both markers, and deletes B.
    /// </remarks>
    /// <param name="key">The entry's key.</param>
    /// <param name="ownEntry">The entry that was written.</param>
    /// <param name="replaced">The entry that was there just before.</param>
    /// <param name="written">
    /// The revision of the write. In a table without a leader, that is a timestamp in microseconds.
    /// </param>
    /// <param name="cancellationToken">Cancels the call.</param>
    internal async Task RemoveUnusedAsync(
        CacheKey key,
        CacheRow ownEntry,
        CacheRow? replaced,
        long written,
        CancellationToken cancellationToken
    )
    {
        if (ownEntry.Parts == 0)
        {
            _ = _chunkedKeys.TryRemove(key.Row, out _);
        }

        try
        {
            // 1. If another writer's chunks are there, tell it that this value is finished, and look for its marker.
            var chunks = await ListChunksAsync(key, cancellationToken);
            var hasThirdValue = chunks.Exists(chunk => IdOf(chunk) != ownEntry.Id && IdOf(chunk) != replaced?.Id);
            if (ownEntry.Parts > 0 && hasThirdValue)
            {
                await MarkFinishedAsync(key, ownEntry, cancellationToken);
                chunks = await ListChunksAsync(key, cancellationToken);
            }

            // 2. The finished values are those with a marker, this one, and the one that it replaced.
            var finished = chunks
                .Where(chunk => chunk.Key.EndsWith(Finished, StringComparison.Ordinal))
                .Select(IdOf)
                .Append(ownEntry.Id)
                .Append(replaced?.Id)
                .ToHashSet();

            // 3. Find the current value. A table that reads from one replica may still show the entry from before.
            var row = await table.GetAsync(key.Row, cancellationToken);
            var current = row is null || row.Revision < written ? ownEntry : CacheRow.Read(row);

            // 4. Delete the other values if they are finished, or so old that their writer must have given up.
            foreach (var chunk in chunks.Where(chunk => IdOf(chunk) != current?.Id))
            {
                var isAbandoned = chunk.Revision < written - AbandonedAfterMicroseconds;
                if (finished.Contains(IdOf(chunk)) || isAbandoned)
                {
                    _ = await table.DeleteAsync(chunk.Key, cancellationToken);
                }
            }
        }
        catch (RaftClusterException)
        {
            // The caller's write succeeded. Leftover chunks expire, or are deleted with the key's next large value.
        }

        string? IdOf(Row chunk) => ChunkedValues.IdOf(key, chunk);
    }

    /// <summary>Deletes the chunks of a large value that a small one has replaced without reading it first.</summary>
    /// <remarks>A concurrent writer of a large value may lose its chunks here, and it then reads as missing.</remarks>
    /// <param name="key">The entry's key.</param>
    /// <param name="written">The time of the short value's write.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    internal async Task RemoveReplacedAsync(CacheKey key, long written, CancellationToken cancellationToken)
    {
        try
        {
            var chunks = await ListChunksAsync(key, cancellationToken);
            if (chunks.Count == 0)
            {
                return;
            }

            var row = await table.GetAsync(key.Row, cancellationToken);
            // Keep the chunks of a large value that has replaced the small one since, and of any write that started
            // later.
            var current = row?.Revision > written ? CacheRow.Read(row)?.Id : null;
            var older = chunks
                .GroupBy(chunk => IdOf(key, chunk))
                .Where(value => value.Key != current && value.All(chunk => chunk.Revision < written));
            foreach (var chunk in older.SelectMany(value => value))
            {
                _ = await table.DeleteAsync(chunk.Key, cancellationToken);
            }
        }
        catch (RaftClusterException)
        {
            // The caller's write succeeded. Leftover chunks expire, or are deleted with the key's next removal or large
            // value.
        }
    }

    internal Task RemoveAllAsync(CacheKey key, CancellationToken cancellationToken)
    {
        _ = _chunkedKeys.TryRemove(key.Row, out _);
        return RemoveAsync(key.ChunkPrefix, cancellationToken);
    }

    private async Task RemoveAsync(string prefix, CancellationToken cancellationToken)
    {
        try
        {
            await foreach (var chunk in table.ListKeysAsync(prefix, cancellationToken))
            {
                _ = await table.DeleteAsync(chunk.Key, cancellationToken);
            }
        }
        catch (RaftClusterException)
        {
            // Leftover chunks expire, or are deleted with the key's next removal or large value.
        }
    }

    private ValueTask<List<Row>> ListChunksAsync(CacheKey key, CancellationToken cancellationToken) =>
        table.ListKeysAsync(key.ChunkPrefix, cancellationToken).ToListAsync(cancellationToken);

    /// <summary>Writes the marker that tells other writers that this value's entry was written.</summary>
    private async Task MarkFinishedAsync(CacheKey key, CacheRow entry, CancellationToken cancellationToken)
    {
        var markerKey = $"{key.ChunkPrefix}{entry.Id}/{Finished}";
        var timeToLive = TimeSpan.FromMicroseconds(AbandonedAfterMicroseconds);
        _ = await table.PutAsync(markerKey, BareRow(value: default), timeToLive, cancellationToken);
    }

    private void RememberAsChunked(CacheKey key)
    {
        if (_chunkedKeys.TryAdd(key.Row, true) && _chunkedKeys.Count > MaxChunkedKeys)
        {
            _chunkedKeys.Clear();
        }
    }

    /// <summary>The content of a chunk or a marker: only bytes, without the fields of an entry.</summary>
    private static CacheRow BareRow(ReadOnlyMemory<byte> value) =>
        new(value, Until: null, Sliding: null, Id: null, Parts: 0);

    private static string IdOf(CacheKey key, Row chunk) => chunk.Key[key.ChunkPrefix.Length..].Split('/')[0];

    private static IEnumerable<string> Keys(CacheKey key, CacheRow entry) =>
        Enumerable.Range(0, entry.Parts).Select(chunk => $"{key.ChunkPrefix}{entry.Id}/{chunk}");
}
