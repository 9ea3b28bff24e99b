using System.Buffers;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// Splits the changes from another site into chunks of a bounded size, each of which is applied as one log entry. The
/// rows that they replace count toward the size, because a short page of tombstones may remove gigabytes.
/// </summary>
/// <param name="maxBytes">A chunk ends at the first <see cref="EndChunkIfFull"/> beyond this size.</param>
internal sealed class ChangeChunks(long maxBytes)
{
    private readonly Queue<(ReadOnlyMemory<byte> Changes, long Weight)> _full = new();
    private readonly Dictionary<string, bool> _isSmall = new(StringComparer.Ordinal);
    private ArrayBufferWriter<byte> _open = new();
    private long _bytes;
    private long _weight;
    private StagedParts _staged;

    /// <summary>The changes after the full chunks, except for those that are staged.</summary>
    public ReadOnlyMemory<byte> Rest => _open.WrittenMemory;

    /// <summary>How many bytes of changes it holds.</summary>
    public long Bytes => _open.WrittenCount + _full.Sum(static chunk => (long)chunk.Changes.Length);

    /// <summary>Adds a change of a row.</summary>
    public void Add(IRowReader rows, SiteChange change, SharedRecord record)
    {
        if (!_isSmall.TryGetValue(change.Table, out var isSmall))
        {
            _isSmall[change.Table] = isSmall = rows.SizeOf(change.Table).Bytes < maxBytes;
        }

        Add(change);
        var replaced = isSmall ? 0 : rows.Get(change.Table, record.Key.Span, rows.Position.Revision)?.Value.Length ?? 0;
        _bytes += replaced;
        // A removed row only moves into the history, but a merge may write it again.
        _weight += record.Versions.Newest!.IsDelete ? replaced / 2 : replaced;
    }

    /// <summary>Adds a change that replaces no row.</summary>
    public void Add(SiteChange change)
    {
        change.WriteTo(_open);
        _bytes += change.Record.Length;
        _weight += change.Record.Length;
    }

    /// <summary>Ends the current chunk if it is full.</summary>
    public void EndChunkIfFull()
    {
        if (_bytes >= maxBytes)
        {
            EndChunk();
        }
    }

    /// <summary>Ends the current chunk, unless it is empty.</summary>
    public void EndChunk()
    {
        if (_open.WrittenCount > 0)
        {
            _full.Enqueue((_open.WrittenMemory, _weight));
            _open = new ArrayBufferWriter<byte>();
            _bytes = 0;
            _weight = 0;
        }
    }

    /// <summary>
    /// Applies the full chunks. The link's position does not advance, which is safe because applying a change twice has
    /// no effect.
    /// </summary>
    /// <returns>The site's row with its new revision.</returns>
    public async Task<SiteRow> ApplyFullAsync(
        LocalSite local,
        SiteRow site,
        IEnumerable<Table> tables,
        CancellationToken stop
    )
    {
        for (; _full.TryPeek(out var chunk); _full.Dequeue())
        {
            site = await local.ApplyAsync(site, _staged with { Weight = chunk.Weight }, chunk.Changes, tables, stop);
            _staged = default;
        }

        return site;
    }

    /// <summary>Frees memory: applies the full chunks, and stages most of a long unfinished one in the store.</summary>
    /// <returns>The site's row with its new revision.</returns>
    public async Task<SiteRow> FreeMemoryAsync(
        LocalSite local,
        SiteRow site,
        IEnumerable<Table> tables,
        CancellationToken stop
    )
    {
        site = await ApplyFullAsync(local, site, tables, stop);
        (site, _staged, var unstaged) = await local.StageAsync(site, _staged with { Weight = _weight }, Rest, stop);
        if (unstaged.Length < _open.WrittenCount)
        {
            var copy = unstaged.ToArray();
            _open.ResetWrittenCount();
            _open.Write(copy);
        }

        return site;
    }

    /// <summary>
    /// Applies the last chunk together with the site's row. Call it after <see cref="ApplyFullAsync"/>.
    /// </summary>
    public Task ApplyRestAsync(LocalSite local, SiteRow site, IEnumerable<Table> tables, CancellationToken stop) =>
        local.ApplyAsync(site, _staged with { Weight = _weight }, Rest, tables, stop);
}
