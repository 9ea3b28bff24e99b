namespace RaftCluster.Client;

/// <summary>Detects mistaken durations in a configuration: .NET reads a bare number as days.</summary>
internal static class SettingsTimes
{
    /// <summary>The longest allowed <c>ConnectTimeout</c>: 24 days, about half of a timer's maximum.</summary>
    internal static readonly TimeSpan MaxDuration = Timeouts.Endless;

    private static readonly TimeSpan _warningThreshold = TimeSpan.FromDays(1);

    /// <summary>
    /// Returns warnings for timeouts of a day or more, which were probably meant as seconds. The values still apply,
    /// for compatibility.
    /// </summary>
    internal static IEnumerable<string> Warnings(RaftClusterSettings settings)
    {
        foreach (
            var (setting, time) in ((string, TimeSpan)[])
                [
                    (nameof(settings.Patience), settings.Patience),
                    (nameof(settings.ConnectTimeout), settings.ConnectTimeout),
                ]
        )
        {
            if (time >= _warningThreshold)
            {
                yield return $"{setting} is {Describe(time)}";
            }
        }
    }

    /// <summary>Formats a duration. For whole days, also shows how to write that number of seconds.</summary>
    internal static string Describe(TimeSpan time) =>
        time.Ticks % TimeSpan.TicksPerDay == 0
            ? $"{time.Days} {(time.Days == 1 ? "day" : "days")}; "
                + $"{time.Days} seconds are written {TimeSpan.FromSeconds(time.Days):c}"
            : $"{time:c}";
}
