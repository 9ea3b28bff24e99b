using System.Buffers;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Buffers the validated changes from another site, and applies them in chunks of a bounded size, each atomically. It
/// is the last stop before the local log, where one huge transaction would delay all other writes. The local rows that
/// the changes replace count toward the size, because a short page of tombstones may remove gigabytes.
/// </summary>
/// <remarks>
/// The caller adds changes to the open chunk, and ends that where it may, such as between two transactions. It applies
/// the ended chunks with <see cref="ApplyEndedAsync"/>, and finally the open one with <see cref="ApplyLastAsync"/>. If
/// a huge transaction makes the open chunk too long for memory, <see cref="FreeMemoryAsync"/> stages its start: writes
/// it to the store, where it has no effect until the end arrives. <see cref="StagedChunks"/> counts those staged
/// pieces, of which one chunk of this class can have many.
/// <para>
/// Each chunk also has a weight: an estimate of the disk space that applying it needs, which is checked against the
/// free space. For example, a change of 100 bytes that replaces a row of 1,000 adds 1,100 to the chunk's size. It adds
/// 1,100 to the weight too, or 600 if it is a delete.
/// </para>
/// </remarks>
/// <param name="maxBytes">A chunk ends at the first <see cref="EndChunkIfFull"/> beyond this size.</param>
internal sealed class ChangeChunks(long maxBytes)
{
    /// <summary>The chunks that have ended, and wait to be applied.</summary>
    private readonly Queue<(ReadOnlyMemory<byte> Changes, long Weight)> _endedChunks = new();

    /// <summary>For each table seen so far, whether all its rows together are smaller than a chunk.</summary>
    private readonly Dictionary<string, bool> _isSmallTable = new(StringComparer.Ordinal);

    /// <summary>The chunk to which changes are added, without its staged start.</summary>
    private ArrayBufferWriter<byte> _openChunk = new();

    /// <summary>The bytes of the open chunk's changes, and of the local rows that they replace.</summary>
    private long _openChunkSize;

    /// <summary>The weight of the open chunk, including its staged start.</summary>
    private long _openChunkWeight;

    /// <summary>Describes the staged start of the next chunk to apply; default if nothing is staged.</summary>
    private StagedChunks _staged;

    /// <summary>The open chunk: the changes after the ended chunks, except for those that are staged.</summary>
    public ReadOnlyMemory<byte> OpenChunk => _openChunk.WrittenMemory;

    /// <summary>The bytes of changes that are buffered in memory.</summary>
    public long Bytes => _openChunk.WrittenCount + _endedChunks.Sum(static chunk => (long)chunk.Changes.Length);

    /// <summary>Adds a change of a row, and counts the size of the local row that it replaces.</summary>
    /// <param name="record">The change's decoded record: the row's key and versions.</param>
    public void Add(IRowReader rows, SiteChange change, SharedRecord record)
    {
        var replaced = ReplacedBytes(rows, change.Table, record);
        Add(change);
        _openChunkSize += replaced;

        // A delete only moves the old value into the history, so half of it counts, as a rough estimate. For any other
        // change all of it counts, because the merge may write that value again.
        _openChunkWeight += record.Versions.Newest!.IsDelete ? replaced / 2 : replaced;
    }

    /// <summary>Adds a change that replaces no row.</summary>
    public void Add(SiteChange change)
    {
        change.WriteTo(_openChunk);
        _openChunkSize += change.Record.Length;
        _openChunkWeight += change.Record.Length;
    }

    public void EndChunkIfFull()
    {
        if (_openChunkSize >= maxBytes)
        {
            EndChunk();
        }
    }

    /// <summary>Ends the current chunk, unless it is empty.</summary>
    public void EndChunk()
    {
        if (_openChunk.WrittenCount > 0)
        {
            _endedChunks.Enqueue((_openChunk.WrittenMemory, _openChunkWeight));
            _openChunk = new ArrayBufferWriter<byte>();
            _openChunkSize = 0;
            _openChunkWeight = 0;
        }
    }

    /// <summary>
    /// Applies the ended chunks, provided that the definitions of <paramref name="tables"/> are unchanged. The link's
    /// position does not advance, so after a failure it applies these changes again, which has no effect.
    /// </summary>
    /// <returns>The site's row with its new revision.</returns>
    public async Task<SiteRow> ApplyEndedAsync(
        LocalSite local,
        SiteRow site,
        IEnumerable<Table> tables,
        CancellationToken stop
    )
    {
        // A chunk leaves the queue only after it was applied, so that a failed attempt can be retried.
        while (_endedChunks.TryPeek(out var chunk))
        {
            // Only the first chunk can have a staged start, which is applied together with it.
            var staged = _staged with
            {
                Weight = chunk.Weight,
            };
            site = await local.ApplyAsync(site, staged, chunk.Changes, tables, stop);
            _staged = default;
            _endedChunks.Dequeue();
        }

        return site;
    }

    /// <summary>Frees memory: applies the ended chunks, and stages most of a long open one in the store.</summary>
    /// <returns>The site's row with its new revision.</returns>
    public async Task<SiteRow> FreeMemoryAsync(
        LocalSite local,
        SiteRow site,
        IEnumerable<Table> tables,
        CancellationToken stop
    )
    {
        site = await ApplyEndedAsync(local, site, tables, stop);

        // StageAsync writes pieces of one log entry each, and returns the last piece unstaged.
        var stagedBefore = _staged with
        {
            Weight = _openChunkWeight,
        };
        (site, _staged, var unstaged) = await local.StageAsync(site, stagedBefore, OpenChunk, stop);

        // Keep only the bytes that were not staged. They are a slice of the buffer, so they are copied before it is
        // reset.
        if (unstaged.Length < _openChunk.WrittenCount)
        {
            var copy = unstaged.ToArray();
            _openChunk.ResetWrittenCount();
            _openChunk.Write(copy);
        }

        return site;
    }

    /// <summary>
    /// Applies the last chunk together with the site's row, which has the link's new position. Call it after
    /// <see cref="ApplyEndedAsync"/>.
    /// </summary>
    public Task ApplyLastAsync(LocalSite local, SiteRow site, IEnumerable<Table> tables, CancellationToken stop) =>
        local.ApplyAsync(site, _staged with { Weight = _openChunkWeight }, OpenChunk, tables, stop);

    /// <summary>
    /// The length of the local row that a record replaces. It is 0 for a table that is smaller than one chunk, which
    /// can't add much, so that its rows need not be read.
    /// </summary>
    private int ReplacedBytes(IRowReader rows, string table, SharedRecord record)
    {
        if (!_isSmallTable.TryGetValue(table, out var isSmall))
        {
            isSmall = rows.SizeOf(table).Bytes < maxBytes;
            _isSmallTable[table] = isSmall;
        }

        return isSmall ? 0 : rows.Get(table, record.Key.Span, rows.Position.Revision)?.Value.Length ?? 0;
    }
}
