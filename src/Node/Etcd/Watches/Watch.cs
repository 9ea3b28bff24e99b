using RaftCluster.Node.Changes;
using RaftCluster.Node.Etcd.Messages;
using RaftCluster.Node.Etcd.Rows;
using RaftCluster.Node.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Etcd.Watches;

/// <summary>One watch of a stream, and how far it has come.</summary>
internal sealed class Watch
{
    private readonly KeyRange _keys;
    private int _isDue;

    /// <param name="id">Its number on the stream.</param>
    /// <param name="request">What is watched.</param>
    /// <param name="next">The first revision that is of interest.</param>
    /// <param name="wake">Called when there is something for it.</param>
    public Watch(long id, WatchCreateRequest request, long next, Action<Watch> wake)
    {
        (Id, Next, _keys) = (id, next, KeyRanges.Of(request.Key, request.RangeEnd));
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

        Filter = new ChangeFilter(TableNames.KeyValue, PrefixOf(_keys), [.. operations]);
        IsMute = operations.Count == 0;
        Subscriber = new Subscriber(Filter, () => wake(this)) { ReadsRows = true };
    }

    /// <summary>Its number on the stream.</summary>
    public long Id { get; }

    /// <summary>The keys that it is for.</summary>
    public KeyRange Keys => _keys;

    /// <summary>The first revision that was not looked at yet.</summary>
    public long Next { get; set; }

    /// <summary>Whether the hub tells it what comes.</summary>
    public bool HasJoined { get; set; }

    /// <summary>Whether it was sent all that there is.</summary>
    public bool IsAtEnd { get; set; }

    /// <summary>When something was sent last.</summary>
    public long SentAt { get; set; }

    /// <summary>Whether events come with the row as it was before.</summary>
    public bool WantsBefore { get; }

    /// <summary>Whether the client wants to hear from time to time how far it is.</summary>
    public bool WantsProgress { get; }

    /// <summary>Whether the events of one revision may come in several messages.</summary>
    public bool MaySplit { get; }

    /// <summary>What it wants, roughly: all rows whose keys begin as those that it wants.</summary>
    public ChangeFilter Filter { get; }

    /// <summary>Told by the hub.</summary>
    public Subscriber Subscriber { get; }

    /// <summary>Whether it filters everything out.</summary>
    private bool IsMute { get; }

    /// <summary>Whether a change is one that it wants.</summary>
    public bool Wants(IChangeWalk change) =>
        !IsMute
        && Filter.Wants(change.Kind, change.Table, change.Key)
        && change.Key.SequenceCompareTo(_keys.Start.Span) >= 0
        && (_keys.End.IsEmpty || change.Key.SequenceCompareTo(_keys.End.Span) < 0);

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
