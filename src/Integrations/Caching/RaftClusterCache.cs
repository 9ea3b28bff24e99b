using System.Buffers;
using System.Runtime.InteropServices;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Options;
using RaftCluster.Client;

namespace RaftCluster.Extensions.Caching;

/// <summary>
/// A distributed cache in a table without a leader. Sliding expiration moves a row's expiry and writes no value, so it
/// never brings back a removed or older entry. A short value is stored in its entry's row, whose <c>Parts</c> is then
/// 0. A long value is split into chunks in further rows, and its entry has their <c>Id</c> and their number.
/// </summary>
/// <remarks>
/// Such a table has no transactions. So a long value's chunks are written first, under a new id, then its entry, and
/// last the chunks of the replaced value are removed.
/// </remarks>
public sealed class RaftClusterCache : IBufferDistributedCache
{
    /// <summary>The maximum size of a value, in bytes: 32 MiB.</summary>
    public const int MaximumValueLength = ChunkedValues.ChunkLength * ChunkedValues.MaxChunks;

    private readonly CacheTable _table;
    private readonly ChunkedValues _chunkedValues;

    // The short entries that this process last read or wrote. Replacing one of them leaves no chunks to remove.
    private readonly ShortEntries _short = new();
    private readonly string? _instance;
    private readonly TimeProvider _time;

    /// <summary>Creates a cache. The caller keeps ownership of the client.</summary>
    /// <param name="client">The client for the cluster.</param>
    /// <param name="options">The table; null for the defaults.</param>
    /// <param name="timeProvider">The clock of absolute expiration; null for the system's.</param>
    /// <exception cref="OptionsValidationException">An option is wrong; the message names it.</exception>
    public RaftClusterCache(
        RaftClusterClient client,
        IOptions<RaftClusterCacheOptions>? options = null,
        TimeProvider? timeProvider = null
    )
    {
        ArgumentNullException.ThrowIfNull(client);
        var cacheOptions = options?.Value ?? new RaftClusterCacheOptions();
        if (new CacheOptionsValidation().Validate(name: null, cacheOptions).Failures is { } errors)
        {
            throw new OptionsValidationException(Options.DefaultName, typeof(RaftClusterCacheOptions), errors);
        }

        _table = new CacheTable(client, cacheOptions.Table, cacheOptions.Timeout);
        _chunkedValues = new(_table);
        _instance = cacheOptions.InstanceName;
        _time = timeProvider ?? TimeProvider.System;
    }

    private long Now => _time.GetUtcNow().ToUnixTimeMilliseconds();

    /// <inheritdoc/>
    public byte[]? Get(string key) => BlockingCalls.Run(() => GetAsync(key));

    /// <inheritdoc/>
    public async Task<byte[]?> GetAsync(string key, CancellationToken token = default)
    {
        var cacheKey = KeyOf(key);
        var found = await FindAsync(cacheKey, token).ConfigureAwait(false);
        while (found is var (row, entry))
        {
            var value =
                entry.Parts == 0
                    ? ArrayOf(entry.Value)
                    : await _chunkedValues.ReadAsync(cacheKey, entry, token).ConfigureAwait(false);
            if (value is not null)
            {
                await TrySlideAsync(cacheKey, row, entry, token).ConfigureAwait(false);
                return value;
            }

            // A chunk is missing, so another write may have replaced the entry. Try again with the new entry. If it is
            // still the same one, its chunk is lost, and that counts as a miss.
            found = await FindAsync(cacheKey, token).ConfigureAwait(false);
            if (found?.Entry.Id == entry.Id)
            {
                return null;
            }
        }

        return null;
    }

    /// <inheritdoc/>
    public bool TryGet(string key, IBufferWriter<byte> destination) => CopyTo(destination, Get(key));

    /// <inheritdoc/>
    public async ValueTask<bool> TryGetAsync(
        string key,
        IBufferWriter<byte> destination,
        CancellationToken token = default
    ) => CopyTo(destination, await GetAsync(key, token).ConfigureAwait(false));

    /// <inheritdoc/>
    public void Set(string key, byte[] value, DistributedCacheEntryOptions options) =>
        BlockingCalls.Run(() => SetAsync(key, value, options));

    /// <inheritdoc/>
    public Task SetAsync(
        string key,
        byte[] value,
        DistributedCacheEntryOptions options,
        CancellationToken token = default
    )
    {
        ArgumentNullException.ThrowIfNull(value);
        return SetAsync(key, new ReadOnlySequence<byte>(value), options, token).AsTask();
    }

    /// <inheritdoc/>
    public void Set(string key, ReadOnlySequence<byte> value, DistributedCacheEntryOptions options) =>
        BlockingCalls.Run(() => SetAsync(key, value, options).AsTask());

    /// <inheritdoc/>
    public async ValueTask SetAsync(
        string key,
        ReadOnlySequence<byte> value,
        DistributedCacheEntryOptions options,
        CancellationToken token = default
    )
    {
        var cacheKey = KeyOf(key);
        ArgumentNullException.ThrowIfNull(options);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(value.Length, MaximumValueLength, nameof(value));

        // 1. Build the entry. For a long value, write its chunks, and let the entry refer to them.
        var expiry = Expiry.Of(options, _time.GetUtcNow());
        var entry = new CacheRow(
            value.IsSingleSegment ? value.First : value.ToArray(),
            expiry.Until,
            expiry.Sliding,
            Id: null,
            Parts: 0
        );
        var isLong = value.Length > ChunkedValues.ChunkLength;
        if (isLong)
        {
            entry = await _chunkedValues.WriteAsync(cacheKey, entry, Now, token).ConfigureAwait(false);
        }

        // 2. Write the entry. Read the old one first only if chunks are involved: this value has some, or this process
        // has seen the key with some. Most keys never have a long value, and their writes are one request.
        var mayHaveChunks = isLong || _chunkedValues.IsKnownChunked(cacheKey);
        var replaced = mayHaveChunks
            ? CacheRow.Read(await _table.GetAsync(cacheKey.Row, token).ConfigureAwait(false))
            : null;

        var written = await _table.PutAsync(cacheKey.Row, entry, expiry.TimeToLive(Now), token).ConfigureAwait(false);

        // 3. Remove the chunks of replaced values. "written" is null if a later write has replaced this one before it
        // was confirmed.
        if (mayHaveChunks)
        {
            // Chunks that were abandoned long before this write go too. In a table without a leader, a revision is a
            // timestamp. If this write's is unknown, 0 makes sure that no chunk counts as that old.
            var writtenAt = written?.Revision ?? 0;
            await _chunkedValues.RemoveUnusedAsync(cacheKey, entry, replaced, writtenAt, token).ConfigureAwait(false);
        }
        else if (written is not null && !_short.ReplacedNoChunks(cacheKey, written))
        {
            // The write neither created the row nor directly followed a short entry that this process knows. So it may
            // have replaced a long value of another process.
            await _chunkedValues.RemoveReplacedAsync(cacheKey, written.Revision, token).ConfigureAwait(false);
        }

        if (!isLong && written is not null)
        {
            _short.Add(cacheKey, written.Revision, written.Version);
        }
    }

    /// <inheritdoc/>
    public void Refresh(string key) => BlockingCalls.Run(() => RefreshAsync(key));

    /// <inheritdoc/>
    public async Task RefreshAsync(string key, CancellationToken token = default)
    {
        var cacheKey = KeyOf(key);
        if (await FindAsync(cacheKey, token).ConfigureAwait(false) is var (row, entry))
        {
            await SlideAsync(cacheKey, row, entry, token).ConfigureAwait(false);
        }
    }

    /// <inheritdoc/>
    public void Remove(string key) => BlockingCalls.Run(() => RemoveAsync(key));

    /// <inheritdoc/>
    public async Task RemoveAsync(string key, CancellationToken token = default)
    {
        var cacheKey = KeyOf(key);
        // The result is false if a concurrent write has recreated the entry, whose chunks must then stay.
        if (await _table.DeleteAsync(cacheKey.Row, token).ConfigureAwait(false))
        {
            // Remove chunks even if there was no entry, because they may outlive it. A concurrent write may lose its
            // chunks here. It then reads as missing, as if it had come before this removal.
            await _chunkedValues.RemoveAllAsync(cacheKey, token).ConfigureAwait(false);
        }
    }

    private CacheKey KeyOf(string key)
    {
        ArgumentNullException.ThrowIfNull(key);
        return new CacheKey(_instance ?? "", key);
    }

    /// <summary>Reads an entry; null if it is missing, or past its absolute expiration (<c>Until</c>).</summary>
    private async Task<(Row Row, CacheRow Entry)?> FindAsync(CacheKey key, CancellationToken token)
    {
        var row = await _table.GetAsync(key.Row, token).ConfigureAwait(false);
        var entry = CacheRow.Read(row);
        if (entry is { Parts: 0 })
        {
            _short.Add(key, row!.Revision, row.Version);
        }

        var hasExpired = entry?.Until <= Now;
        return entry is null || hasExpired ? null : (row!, entry);
    }

    private async Task TrySlideAsync(CacheKey key, Row row, CacheRow entry, CancellationToken token)
    {
        try
        {
            await SlideAsync(key, row, entry, token).ConfigureAwait(false);
        }
        catch (RaftClusterException failed) when (failed.Problem?.Status is not 403)
        {
            // The value was read successfully, so return it even while the cluster accepts no writes. A 403 is
            // thrown, because a token that may not write is a mistake in the setup, and no entry would ever slide.
        }
    }

    /// <summary>Extends the TTL of an entry and of its chunks, if its sliding expiration requires that.</summary>
    private async Task SlideAsync(CacheKey key, Row row, CacheRow entry, CancellationToken token)
    {
        if (!entry.Expiry.MustSlide(row.TimeLeft, Now))
        {
            return;
        }

        while (true)
        {
            await _chunkedValues.TouchAsync(key, entry, Now, token).ConfigureAwait(false);

            // A touch moves the expiry of whatever entry is there now, and returns its revision; null if it moved none.
            var touched = await _table.TouchAsync(key.Row, entry.Expiry.TimeToLive(Now), token).ConfigureAwait(false);
            if (touched is null || touched == row.Revision)
            {
                return;
            }

            // The touch gave a newer entry the old entry's expiry. Restore its own, unless it was replaced in turn.
            // The caller must not cancel this repair, or the wrong expiry would stay.
            token = CancellationToken.None;
            var current = await FindAsync(key, token).ConfigureAwait(false);
            if (current is not { } newer || newer.Row.Revision != touched)
            {
                return;
            }

            row = newer.Row;
            entry = newer.Entry;
        }
    }

    /// <summary>Returns the underlying array if the value fills it, and otherwise a copy.</summary>
    private static byte[] ArrayOf(ReadOnlyMemory<byte> value) =>
        MemoryMarshal.TryGetArray(value, out var part) && part.Array?.Length == part.Count
            ? part.Array
            : value.ToArray();

    private static bool CopyTo(IBufferWriter<byte> destination, byte[]? value)
    {
        ArgumentNullException.ThrowIfNull(destination);
        destination.Write(value);
        return value is not null;
    }
}
