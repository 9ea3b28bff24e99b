using RaftCluster.Node.Budgets;
using RaftCluster.Node.Changes;
using RaftCluster.Node.Etcd.Messages;
using RaftCluster.Node.Etcd.Rows;
using RaftCluster.Node.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Etcd.Watches;

/// <summary>One watch of a stream, and how far it has come.</summary>
internal sealed class Watch : IDisposable
{
    /// <summary>What a watch, its cursor and its entry in the hub take besides their keys.</summary>
    private const int Overhead = 1200;

    /// <summary>The request, the range, the filter and the hub's index each have the key.</summary>
    private const int CopiesOfKey = 4;

    private readonly bool _isMute;
    private int _isDue;

    /// <param name="hub">The node's changes.</param>
    /// <param name="id">Its number on the stream.</param>
    /// <param name="request">What is watched.</param>
    /// <param name="start">The first revision that is of interest.</param>
    /// <param name="wake">Called when there is something for it.</param>
    public Watch(ChangeHub hub, long id, WatchCreateRequest request, long start, Action<Watch> wake)
    {
        (Id, Start, Keys) = (id, start, KeyRanges.Of(request.Key, request.RangeEnd));
        (WantsBefore, WantsProgress, MaySplit) = (request.PrevKv, request.ProgressNotify, request.Fragment);
        var operations = new List<ChangeOperation>();
        if (!request.Filters.Contains(WatchCreateRequest.Types.FilterType.Noput))
        {
            operations.AddRange([ChangeOperation.Insert, ChangeOperation.Update]);
        }

        if (!request.Filters.Contains(WatchCreateRequest.Types.FilterType.Nodelete))
        {
            operations.Add(ChangeOperation.Delete);
        }

        _isMute = operations.Count == 0;
        var filter = new ChangeFilter(TableNames.KeyValue, PrefixOf(Keys), [.. operations]);
        Cursor = new ChangeCursor(hub, filter, start, wake: () => wake(this)) { Keys = Keys };
    }

    /// <summary>Its memory, which it gives back when it ends; null where its stream's covers it.</summary>
    public Reservation? Memory { get; init; }

    /// <summary>Its number on the stream.</summary>
    public long Id { get; }

    /// <summary>The keys that it is for.</summary>
    public KeyRange Keys { get; }

    /// <summary>The first revision that is of interest.</summary>
    public long Start { get; }

    /// <summary>Yields the changes of all keys that begin as its own do.</summary>
    public ChangeCursor Cursor { get; }

    /// <summary>When something was sent last.</summary>
    public long SentAt { get; set; }

    /// <summary>How often in a row its next events got no memory.</summary>
    public int Rejections { get; set; }

    /// <summary>Whether events come with the row as it was before.</summary>
    public bool WantsBefore { get; }

    /// <summary>Whether the client wants to hear from time to time how far it is.</summary>
    public bool WantsProgress { get; }

    /// <summary>Whether the events of one revision may come in several messages.</summary>
    public bool MaySplit { get; }

    /// <summary>Whether it wants a change that its cursor yields.</summary>
    public bool Wants(IChangeWalk change) => !_isMute && Keys.Has(change.Key);

    /// <summary>
    /// Whether its client may hear that it has come to a revision. The client resumes behind that revision, which must
    /// not take it back before its start.
    /// </summary>
    public bool HasReached(long revision) => revision >= Start - 1 && Cursor.HasPassed(revision);

    /// <summary>The memory that a watch takes.</summary>
    public static long CostOf(WatchCreateRequest request) => Overhead + ((long)CopiesOfKey * request.CalculateSize());

    /// <inheritdoc/>
    public void Dispose()
    {
        Cursor.Dispose();
        Memory?.Dispose();
    }

    /// <summary>Notes that there is something to do; false when that was noted already.</summary>
    public bool BecomesDue() => Interlocked.Exchange(ref _isDue, 1) == 0;

    /// <summary>What there was to do is being done.</summary>
    public void Begin() => Volatile.Write(ref _isDue, 0);

    /// <summary>What all keys of a range begin with, as long as it is known without looking at them.</summary>
    private static byte[] PrefixOf(KeyRange keys)
    {
        var start = keys.Start.Span;
        if (keys.End.IsEmpty)
        {
            return [];
        }

        if (KeyRange.Prefix(keys.Start).End.Span.SequenceEqual(keys.End.Span) || (keys.End.Length == start.Length + 1 && keys.End.Span.StartsWith(start) && keys.End.Span[^1] == 0))
        {
            return start.ToArray();
        }

        return start[..start.CommonPrefixLength(keys.End.Span)].ToArray();
    }
}
