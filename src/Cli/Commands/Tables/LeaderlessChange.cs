using System.CommandLine.Parsing;
using System.Globalization;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// The value of <c>--leaderless</c>, such as <c>w=1,r=1,sloppy</c>: a change to the settings of a table without a
/// leader. <c>n</c> is its number of replicas, and <c>w</c> and <c>r</c> are how many of them a write and a read need.
/// With <c>sloppy</c>, fewer suffice while the others are unreachable.
/// </summary>
internal sealed class LeaderlessChange
{
    // For each setting that the value names, the function that applies it.
    private readonly Dictionary<string, Func<LeaderlessOptions, LeaderlessOptions>> _changes = [];

    // Whether the value has the word "reset", so that the quorums which it does not name return to their defaults.
    private bool _resetsQuorums;

    /// <summary>Reads the option's value; null after an error.</summary>
    internal static LeaderlessChange? Parse(ArgumentResult result)
    {
        const StringSplitOptions Split = StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries;
        var parsed = new LeaderlessChange();
        foreach (var part in result.Tokens.SelectMany(token => token.Value.Split(',', Split)))
        {
            if (part == "reset")
            {
                parsed._resetsQuorums = true;
                continue;
            }

            var words = part.Split('=', 2);
            if (ChangeOf(words[0], words.ElementAtOrDefault(1) ?? "") is not { } change)
            {
                result.AddError(
                    "--leaderless takes w=COUNT, r=COUNT, sloppy and ttl=TIME, separated by commas, not "
                        + $"'{part}'. COUNT may be all. n=COUNT and partitions=COUNT shard the table across the "
                        + "members. w=majority, r=majority, sloppy=false and ttl=never restore the defaults, and the "
                        + "word reset restores those of w, r and sloppy."
                );
                return null;
            }

            parsed._changes[words[0]] = change;
        }

        return parsed;
    }

    /// <summary>Returns the table's settings after this change.</summary>
    internal LeaderlessOptions ApplyTo(LeaderlessOptions found)
    {
        // Null restores a default: a majority for W and R, and off for Sloppy.
        var start = _resetsQuorums ? found with { W = null, R = null, Sloppy = null } : found;
        return _changes.Values.Aggregate(start, static (options, change) => change(options));
    }

    /// <summary>
    /// For a change that is empty, or names only some of w, r and sloppy, returns the others that the table keeps at a
    /// value other than the default, such as <c>r=1</c>. The command reports them, because the user may not expect them
    /// to stay.
    /// </summary>
    internal IEnumerable<string> UnchangedQuorumsOf(LeaderlessOptions found)
    {
        var touchesQuorums = _changes.ContainsKey("w") || _changes.ContainsKey("r") || _changes.ContainsKey("sloppy");
        if (_resetsQuorums || (_changes.Count > 0 && !touchesQuorums))
        {
            yield break;
        }

        foreach (var (setting, count) in new[] { ("w", found.W), ("r", found.R) })
        {
            if (count is not null && !_changes.ContainsKey(setting))
            {
                yield return count == LeaderlessOptions.All ? $"{setting}=all" : $"{setting}={count}";
            }
        }

        if (found.Sloppy == true && !_changes.ContainsKey("sloppy"))
        {
            yield return "sloppy";
        }
    }

    /// <summary>Returns the function that applies one setting; null if the setting or its value is invalid.</summary>
    private static Func<LeaderlessOptions, LeaderlessOptions>? ChangeOf(string setting, string value)
    {
        var count = CountOf(value);
        return setting switch
        {
            "n" when count is not null => options => options with { N = count },
            "partitions" when count > 0 => options => options with { Partitions = count },
            // For "majority" the count is null, which is how a majority is stored.
            "w" when count is not null || value == "majority" => options => options with { W = count },
            "r" when count is not null || value == "majority" => options => options with { R = count },
            "sloppy" when value is "" or "true" => options => options with { Sloppy = true },
            "sloppy" when value == "false" => options => options with { Sloppy = null },
            "ttl" when value == "never" => options => options with { TimeToLive = null },
            "ttl" when Durations.TryParse(value, out var ttl) => options => options with { TimeToLive = ttl },
            _ => null,
        };
    }

    /// <summary>Parses a positive number or <c>all</c>; null for anything else.</summary>
    private static int? CountOf(string value)
    {
        if (value.Equals("all", StringComparison.OrdinalIgnoreCase))
        {
            return LeaderlessOptions.All;
        }

        return int.TryParse(value, NumberStyles.None, CultureInfo.InvariantCulture, out var count) && count > 0
            ? count
            : null;
    }
}
