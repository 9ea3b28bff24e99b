using System.CommandLine;
using System.CommandLine.Parsing;
using System.Globalization;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>The options of a command that reads or writes rows of a table without a leader.</summary>
internal sealed class QuorumOptionsOf
{
    private readonly Option<Quorum?> _quorum;

    private readonly Option<bool> _sloppy = new("--sloppy")
    {
        Description = "In a leaderless table: continues with fewer replicas when the others are unreachable.",
    };

    private readonly Option<string?> _resolve = new("--resolve")
    {
        Description =
            "In a table that records or merges conflicts: replaces the row versions that were read with this "
            + "causal context. 'row get --json' prints the context.",
        HelpName = "context",
    };

    /// <summary>Adds the options to a command.</summary>
    /// <param name="command">The command.</param>
    /// <param name="writes">Whether it writes, and so gets <c>--w</c> instead of <c>--r</c>.</param>
    /// <param name="replaces">Whether it replaces a row's versions, and so also gets <c>--resolve</c>.</param>
    internal QuorumOptionsOf(Command command, bool writes, bool replaces = false)
    {
        _quorum = new Option<Quorum?>(writes ? "--w" : "--r")
        {
            Description =
                "In a leaderless table: how many "
                + $"{(writes ? "disks must have the write" : "replicas must respond")}: a number, majority or "
                + "all. Default: the table's setting.",
            HelpName = "copies",
            CustomParser = Parse,
        };
        command.Add(_quorum);
        command.Add(_sloppy);
        if (replaces)
        {
            command.Add(_resolve);
        }
    }

    internal ReadOptions ApplyTo(ReadOptions read, ParseResult parsed) =>
        read with
        {
            R = parsed.GetValue(_quorum),
            Sloppy = Sloppy(parsed),
        };

    internal WriteOptions ApplyTo(WriteOptions write, ParseResult parsed) =>
        write with
        {
            W = parsed.GetValue(_quorum),
            Sloppy = Sloppy(parsed),
            Resolve = parsed.GetValue(_resolve),
        };

    /// <summary>The value of <c>--sloppy</c>; null if it was not typed, so that the table's default applies.</summary>
    private bool? Sloppy(ParseResult parsed) =>
        parsed.GetResult(_sloppy) is { Implicit: false } ? parsed.GetValue(_sloppy) : null;

    private static Quorum? Parse(ArgumentResult result)
    {
        var text = result.Tokens[0].Value;
        Quorum? quorum = text switch
        {
            "all" => Quorum.All,
            "majority" or "quorum" => Quorum.Majority,
            _ when int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var count) && count > 0 =>
                Quorum.FromInt32(count),
            _ => (Quorum?)null,
        };
        if (quorum is null)
        {
            result.AddError($"'{text}' is not a number of replicas; use a positive integer, majority or all.");
        }

        return quorum;
    }
}
