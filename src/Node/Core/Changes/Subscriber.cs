namespace RaftCluster.Node.Core.Changes;

/// <summary>
/// A reader's registration with the <see cref="ChangeHub"/>. The hub marks the revisions that concern the reader, and
/// wakes it. The reader then runs on the waking thread until it has to wait, which saves a thread switch for each
/// reader. A mark is the number of a revision with a change that passes the reader's filter. The hub adds marks, and
/// the reader takes them.
/// </summary>
/// <param name="wake">
/// Called instead of completing <see cref="WaitAsync"/>, for a caller that waits for several subscribers; otherwise
/// null.
/// </param>
internal sealed class Subscriber(ChangeFilter filter, Action? wake = null)
{
    /// <summary>
    /// Up to this many marks are stored individually, so that a reader of one row in a thousand can skip the other
    /// revisions.
    /// </summary>
    public const int MaxExactMarks = 16;

    private readonly Lock _marks = new();
    private readonly long[] _marked = new long[MaxExactMarks];
    private readonly WakeSignal _signal = new();
    private long _lastUncached;

    // The first and the last marked revision (0 for none), and the number of marks. Beyond MaxExactMarks, _marked no
    // longer has them all. Guarded by _marks.
    private long _first;
    private long _last;
    private int _count;
    private volatile bool _isReset;

    public ChangeFilter Filter => filter;

    /// <summary>Whether it reads its changes from the store, and so needs no rendered events.</summary>
    public bool ReadsRows { get; init; }

    /// <summary>The versions of rows that it takes from <see cref="CachedChanges"/> where it can.</summary>
    public CachedRows CachedRows { get; init; }

    /// <summary>
    /// Its last marked revision that has no <see cref="CachedChanges"/>. The hub sets it before it publishes the mark.
    /// </summary>
    public long LastUncached
    {
        get => Volatile.Read(ref _lastUncached);
        set => Volatile.Write(ref _lastUncached, value);
    }

    /// <summary>
    /// The first revision that the hub covers. The reader reads earlier ones from the store. The hub sets it.
    /// </summary>
    public long Start { get; private set; }

    /// <summary>The number of the hub's last round that wakes it, so that each round wakes it only once.</summary>
    public long LastWakeRound { get; set; }

    /// <summary>
    /// The number of the hub's last search for duplicates that found it, so that it is marked only once.
    /// </summary>
    public long LastDeduplication { get; set; }

    /// <summary>The first revision that is marked; 0 for none.</summary>
    public long First => Volatile.Read(ref _first);

    /// <summary>Whether the hub has dropped it. What it has missed is in the store, or compacted.</summary>
    public bool IsReset => _isReset;

    /// <summary>Resets it to start at a revision. Called before the hub knows it, or under the hub's lock.</summary>
    public void Begin(long start)
    {
        Start = start;
        _isReset = false;
        lock (_marks)
        {
            _first = 0;
            _last = 0;
            _count = 0;
        }
    }

    /// <summary>Records that the hub has dropped it.</summary>
    public void Reset() => _isReset = true;

    /// <summary>Marks a revision as relevant. Only the hub calls this, in the order of revisions.</summary>
    public void Mark(long revision)
    {
        lock (_marks)
        {
            _first = _first == 0 ? revision : _first;
            _last = revision;
            if (_count < MaxExactMarks)
            {
                _marked[_count] = revision;
            }

            _count++;
        }
    }

    /// <summary>Removes and returns the marks up to a revision.</summary>
    /// <param name="revisions">Cleared, and filled with the marked revisions if they were stored individually.</param>
    /// <returns>
    /// The first revision that may be relevant; 0 for none. If <paramref name="revisions"/> is empty, any later one may
    /// be relevant too.
    /// </returns>
    public long TakeMarks(long reached, List<long> revisions)
    {
        revisions.Clear();
        lock (_marks)
        {
            var first = _first;
            if (first == 0 || first > reached)
            {
                return 0;
            }

            // Later marks stay, because the hub may be in the middle of a batch that it has not published yet.
            if (_count <= MaxExactMarks)
            {
                var taken = 0;
                while (taken < _count && _marked[taken] <= reached)
                {
                    revisions.Add(_marked[taken++]);
                }

                _count -= taken;
                Array.Copy(_marked, taken, _marked, 0, _count);
                _first = _count > 0 ? _marked[0] : 0;
            }
            else
            {
                // The marks were too many to list, so only their span is known. For example, it is 10 to 50, and the
                // hub has published 40. The caller reads all of 10 to 40, and the span 41 to 50 stays. The count stays
                // too high as well, so that the next call does not trust _marked either.
                var hasUnpublishedMarks = _last > reached;
                _first = hasUnpublishedMarks ? reached + 1 : 0;
                _count = hasUnpublishedMarks ? _count : 0;
            }

            return first;
        }
    }

    /// <summary>Wakes the reader. Safe from any thread.</summary>
    public void Wake()
    {
        if (wake is not null)
        {
            wake();
            return;
        }

        _signal.Wake(inline: true);
    }

    /// <summary>Waits until there is something to do. One wait at a time.</summary>
    public ValueTask WaitAsync() => _signal.WaitAsync();
}
