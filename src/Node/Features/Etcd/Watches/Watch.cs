using RaftCluster.Node.Core.Changes;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Rows;
using RaftCluster.Node.Platform.Budgets;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Etcd.Watches;

/// <summary>
/// One watch of a <see cref="WatchStream"/>: its keys, its options, and its position in the change log.
/// </summary>
/// <remarks>
/// The hub follows the node's changes, and wakes the watches that they concern. The stream then reads those changes
/// through the watch's <see cref="Cursor"/>.
/// </remarks>
internal sealed class Watch : IDisposable
{
    /// <summary>The memory of a watch, its cursor and its entry in the hub, without their keys.</summary>
    private const int Overhead = 1200;

    /// <summary>
    /// How many copies of the key are in memory: in the request, the range, the filter and the hub's index.
    /// </summary>
    private const int CopiesOfKey = 4;

    // Whether the client has excluded both puts and deletes. Wants must check that itself, because a ChangeFilter with
    // no operations lets all pass.
    private readonly bool _filtersAll;
    private int _isDue;

    /// <param name="start">The first revision that is of interest.</param>
    /// <param name="wake">Called when there are changes for it.</param>
    /// <param name="owner">Its caller (callers take turns at scanning the history); null for an internal watch.</param>
    public Watch(
        ChangeHub hub,
        long id,
        WatchCreateRequest request,
        long start,
        Action<Watch> wake,
        string? owner = null
    )
    {
        Id = id;
        Start = start;
        Keys = KeyRanges.Of(request.Key, request.RangeEnd);
        WantsPrevious = request.PrevKv;
        WantsProgress = request.ProgressNotify;
        AllowsFragments = request.Fragment;
        var operations = new List<ChangeOperation>();
        if (!request.Filters.Contains(WatchCreateRequest.Types.FilterType.Noput))
        {
            operations.AddRange([ChangeOperation.Insert, ChangeOperation.Update]);
        }

        if (!request.Filters.Contains(WatchCreateRequest.Types.FilterType.Nodelete))
        {
            operations.Add(ChangeOperation.Delete);
        }

        _filtersAll = operations.Count == 0;
        var filter = new ChangeFilter(TableNames.KeyValue, PrefixOf(Keys), [.. operations]);
        var rows = WantsPrevious ? CachedRows.BeforeAndAfter : CachedRows.After;
        Cursor = new ChangeCursor(hub, filter, start, wake: () => wake(this), cachedRows: rows)
        {
            Keys = Keys,
            Owner = owner,
            IsOfClient = true,
        };
    }

    /// <summary>Its reservation, which is released with it; null if its stream's reservation covers it.</summary>
    public Reservation? Memory { get; init; }

    public long Id { get; }

    public KeyRange Keys { get; }

    /// <summary>The first revision that is of interest.</summary>
    public long Start { get; }

    /// <summary>Yields the changes of all keys that share the prefix of its range.</summary>
    public ChangeCursor Cursor { get; }

    /// <summary>The timestamp of the last message that was sent for it.</summary>
    public long SentAt { get; set; }

    /// <summary>How many times in a row its next events got no memory.</summary>
    public int Rejections { get; set; }

    public bool WantsPrevious { get; }

    public bool WantsProgress { get; }

    /// <summary>Whether the events of one revision may come in several messages.</summary>
    public bool AllowsFragments { get; }

    /// <summary>Whether it wants the change of a key that its cursor yields.</summary>
    public bool Wants(ReadOnlySpan<byte> key) => !_filtersAll && Keys.Contains(key);

    /// <summary>
    /// Whether a progress notification for a revision may be sent. The client resumes after that revision, which must
    /// not move it back before its start.
    /// </summary>
    public bool HasReached(long revision) => revision >= Start - 1 && Cursor.HasPassed(revision);

    /// <summary>The memory that a watch takes.</summary>
    public static long CostOf(WatchCreateRequest request) => Overhead + ((long)CopiesOfKey * request.CalculateSize());

    public void Dispose()
    {
        Cursor.Dispose();
        Memory?.Dispose();
    }

    /// <summary>Marks the watch as queued for its stream's next round; false if it is queued already.</summary>
    public bool TryMarkDue() => Interlocked.Exchange(ref _isDue, 1) == 0;

    /// <summary>Clears that mark before the watch is read, so that a change during the read queues it again.</summary>
    /// <remarks>It needs a full fence, or that read could come first.</remarks>
    public void ClearDue() => Interlocked.Exchange(ref _isDue, 0);

    /// <summary>The common prefix of all keys in a range, as far as the bounds determine it.</summary>
    private static byte[] PrefixOf(KeyRange keys)
    {
        var start = keys.Start.Span;
        // An empty end means no upper bound, so the keys share no prefix.
        if (keys.End.IsEmpty)
        {
            return [];
        }

        // Two kinds of ranges have their whole start as the prefix: a prefix's range, such as from "ab" to "ac", and a
        // single key, whose range ends at that key with a zero byte appended.
        var isPrefix = KeyRange.Prefix(keys.Start).End.Span.SequenceEqual(keys.End.Span);
        var isSingleKey =
            keys.End.Length == start.Length + 1 && keys.End.Span.StartsWith(start) && keys.End.Span[^1] == 0;
        if (isPrefix || isSingleKey)
        {
            return start.ToArray();
        }

        return start[..start.CommonPrefixLength(keys.End.Span)].ToArray();
    }
}
