using System.Globalization;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Shared;

namespace RaftCluster.Node.Host;

/// <summary>
/// Limits <c>--accept-history-time</c> to the incident for which it was first given. Left in a unit file, it would
/// otherwise start a node whose clock is not set yet, and whose rows would expire early or lose to older ones.
/// </summary>
/// <remarks>
/// A file in the data directory has the history's time and the clock of that first start. A start without the option
/// removes it.
/// </remarks>
internal static class AcceptedHistory
{
    public static string PathOf(NodeOptions options) => Path.Combine(options.Data, "accepted-history-time");

    /// <summary>Whether the operator has accepted that this history is ahead of this clock.</summary>
    public static bool Covers(NodeOptions options, DateTimeOffset history, DateTimeOffset now)
    {
        var path = PathOf(options);
        try
        {
            if (!options.AcceptHistoryTime)
            {
                DirectoryEntries.Delete(path);
            }
            else if (
                File.Exists(path)
                && File.ReadAllLines(path) is [var first, var second]
                && Parse(first) is { } accepted
                && Parse(second) is { } clock
            )
            {
                // The history's time stands still until the clocks reach it, and a right clock does not go back.
                return history - accepted <= options.MaxClockSkew && clock - now <= options.MaxClockSkew;
            }
            else
            {
                File.WriteAllText(path, FormattableString.Invariant($"{history:O}\n{now:O}\n"));
            }
        }
        catch (Exception failed) when (failed is IOException or UnauthorizedAccessException)
        {
            // A node with a full disk must still start, so that rows can be deleted.
        }

        return options.AcceptHistoryTime;
    }

    private static DateTimeOffset? Parse(string line) =>
        DateTimeOffset.TryParse(line, CultureInfo.InvariantCulture, out var time) ? time : null;
}
