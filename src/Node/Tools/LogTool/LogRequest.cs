using System.Globalization;

namespace RaftCluster.Node.Tools.LogTool;

internal enum LogVerb
{
    /// <summary>Show its records.</summary>
    Dump,

    Verify,
}

/// <summary>The parsed arguments of <c>raftcluster-node log</c>.</summary>
/// <param name="Folder">A node's data folder, or the log's folder in it.</param>
internal sealed record LogRequest(LogVerb Verb, string Folder, bool Json, long From, long To)
{
    public const string Help = """
        raftcluster-node log: reads a node's log as it is on disk, and changes nothing

        Usage: raftcluster-node log dump FOLDER [--json] [--from INDEX] [--to INDEX]
               raftcluster-node log verify FOLDER [--json]

          dump      every record in the order of writing, with what it holds and what it replaces
          verify    totals, first and last entry, and everything that is corrupt

        FOLDER is a node's data directory, or the log directory in it.
        Exit codes: 0 intact, 2 usage, 3 no such log, 5 disk error, 7 corrupt. A torn tail is normal after a crash,
        and does not count as corruption.
        """;

    /// <summary>Whether only a range of entries was requested.</summary>
    public bool IsPartial => From > 1 || To < long.MaxValue;

    /// <summary>Parses the arguments after <c>log</c>.</summary>
    /// <param name="error">The usage error; null if there is none, or help was requested.</param>
    /// <returns>Null after a usage error, or if help was requested.</returns>
    public static LogRequest? Read(ReadOnlySpan<string> words, out string? error)
    {
        error = null;
        string? verb = null;
        string? folder = null;
        var (json, from, to) = (false, 1L, long.MaxValue);
        for (var at = 0; at < words.Length; at++)
        {
            switch (words[at])
            {
                case "--help" or "-h" or "-?":
                    return null;
                case "--json":
                    json = true;
                    break;
                case ("--from" or "--to") and var option when verb != "verify":
                    if (IndexAt(words[++at..]) is not { } index)
                    {
                        error = $"{option} needs an index";
                        return null;
                    }

                    (from, to) = option == "--from" ? (index, to) : (from, index);
                    break;
                case "dump" or "verify" when verb is null:
                    verb = words[at];
                    break;
                case [not '-', ..] when (verb, folder) is (not null, null):
                    folder = words[at];
                    break;
                case var other:
                    error = verb is null
                        ? $"'{other}' is neither dump nor verify"
                        : $"'{other}' is not a valid argument of log {verb}";
                    return null;
            }
        }

        if (folder is null)
        {
            error = verb is null ? "log needs dump or verify" : $"log {verb} needs a directory";
            return null;
        }

        return new LogRequest(Enum.Parse<LogVerb>(verb!, ignoreCase: true), folder, json, from, to);
    }

    private static long? IndexAt(ReadOnlySpan<string> words) =>
        words is [var text, ..] && long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var index)
            ? index
            : null;
}
