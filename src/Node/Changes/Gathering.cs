namespace RaftCluster.Node.Changes;

/// <summary>
/// For how long changes are gathered before they are read and passed on again. To read what an entry changed, and to wake those
/// whom it concerns, costs much the same whether it is one change or hundreds: the busier a node and the more its readers, the
/// more they had better get at once. A change now and then is passed on at once, however many listen.
/// </summary>
internal sealed class Gathering
{
    /// <summary>A tenth of the time is for those who read: the rest is for those who write.</summary>
    private const int Rest = 9;

    /// <summary>A shorter rest costs more than it saves.</summary>
    private static readonly TimeSpan _shortest = TimeSpan.FromMilliseconds(1);

    /// <summary>So much idle time counts for later passes: a burst on a node with time to spare delays nobody.</summary>
    private static readonly TimeSpan _mostSaved = TimeSpan.FromMilliseconds(100);

    private TimeSpan _tookBefore;
    private TimeSpan _owed;

    /// <summary>Longer than this nobody waits for a change.</summary>
    public static TimeSpan Longest { get; } = TimeSpan.FromMilliseconds(200);

    /// <summary>How long to rest, by the shorter of the last two passes. A single long one says only that the thread lost its processor.</summary>
    /// <param name="took">How long it took to read what was gathered, and to wake whom it concerned.</param>
    /// <param name="idle">The time between the pass before and this one. Waiting for a change counts as a rest.</param>
    public TimeSpan Next(TimeSpan took, TimeSpan idle)
    {
        (var shorter, _tookBefore) = (took < _tookBefore ? took : _tookBefore, took);
        _owed = TimeSpan.FromTicks(Math.Clamp((_owed - idle + (shorter * Rest)).Ticks, -_mostSaved.Ticks, Longest.Ticks));
        return _owed < _shortest ? TimeSpan.Zero : _owed;
    }
}
