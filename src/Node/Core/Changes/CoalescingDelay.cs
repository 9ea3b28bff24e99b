namespace RaftCluster.Node.Core.Changes;

/// <summary>
/// Computes how long the <see cref="ChangeHub"/> pauses between passes, so that changes accumulate. A pass reads the
/// new changes and wakes their readers. It costs about the same for one change as for hundreds, so a busier node with
/// more readers uses larger batches. An occasional change is delivered at once, however many readers there are.
/// </summary>
internal sealed class CoalescingDelay
{
    /// <summary>
    /// The pause as a multiple of a pass's duration: readers get a tenth of the time, and writers the rest.
    /// </summary>
    private const int PauseFactor = 9;

    /// <summary>A shorter pause costs more than it saves.</summary>
    private static readonly TimeSpan _minPause = TimeSpan.FromMilliseconds(1);

    /// <summary>
    /// The maximum idle time that is credited to later passes, so that a burst on an otherwise idle node is not
    /// delayed.
    /// </summary>
    private static readonly TimeSpan _maxCredit = TimeSpan.FromMilliseconds(100);

    private TimeSpan _previousPassDuration;

    /// <summary>
    /// The pause that is still due. Each pass adds <see cref="PauseFactor"/> times its duration, and idle time is
    /// subtracted. A negative value is credit.
    /// </summary>
    private TimeSpan _pauseDue;

    public static TimeSpan MaxPause { get; } = TimeSpan.FromMilliseconds(200);

    /// <summary>
    /// The next pause, from the shorter of the last two passes. A single long pass only means that the thread lost its
    /// processor.
    /// </summary>
    /// <param name="took">How long the pass took to read the changes and wake their readers.</param>
    /// <param name="idle">
    /// The time between the previous pass and this one. Waiting for a change counts as a pause.
    /// </param>
    public TimeSpan Next(TimeSpan took, TimeSpan idle)
    {
        var shorter = took < _previousPassDuration ? took : _previousPassDuration;
        _previousPassDuration = took;
        _pauseDue = TimeSpan.FromTicks(
            Math.Clamp((_pauseDue - idle + (shorter * PauseFactor)).Ticks, -_maxCredit.Ticks, MaxPause.Ticks)
        );
        return _pauseDue < _minPause ? TimeSpan.Zero : _pauseDue;
    }
}
