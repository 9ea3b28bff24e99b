using System.CommandLine;
using RaftCluster.Client;

namespace RaftCluster.Cli;

internal sealed class RangeOptionsOf
{
    private readonly Option<string?> _prefix = new("--prefix")
    {
        Description = "Only keys with this prefix.",
        HelpName = "prefix",
    };
    private readonly Option<string?> _start = new("--start")
    {
        Description = "The first key of the range (inclusive).",
        HelpName = "key",
    };
    private readonly Option<string?> _end = new("--end")
    {
        Description = "The end key of the range (exclusive).",
        HelpName = "key",
    };
    private readonly Option<string?> _separator = new("--separator")
    {
        Description = "Lists one level: keys that have this text after the prefix are shown as folders, each once.",
        HelpName = "text",
    };
    private readonly Option<long?> _limit = new("--limit")
    {
        Description = "The maximum number of rows to list.",
        HelpName = "rows",
    };
    private readonly Option<bool> _keys = new("--keys") { Description = "Prints only the keys." };
    private readonly Option<bool> _count = new("--count") { Description = "Prints only the number of rows." };
    private readonly Option<bool> _descending = new("--desc") { Description = "Lists the rows in reverse order." };

    /// <summary>Adds the options to a command. One that needs values gets no --keys, --count or --separator.</summary>
    internal RangeOptionsOf(Command command, bool needsValues = false)
    {
        Option[] withoutValues = needsValues ? [] : [_keys, _count, _separator];
        foreach (var option in (Option[])[_prefix, _start, _end, _limit, .. withoutValues, _descending])
        {
            command.Add(option);
        }

        command.Validators.Add(result =>
        {
            if (result.Given(_limit) is < 1)
            {
                result.AddError("--limit must be 1 or more.");
            }
        });
    }

    internal bool Counts(ParseResult parsed) => parsed.GetValue(_count);

    internal RangeQuery From(ParseResult parsed) =>
        new()
        {
            Prefix = parsed.GetValue(_prefix),
            Start = parsed.GetValue(_start),
            End = parsed.GetValue(_end),
            Separator = parsed.GetValue(_separator),
            Limit = parsed.GetValue(_limit),
            KeysOnly = parsed.GetValue(_keys),
            Descending = parsed.GetValue(_descending),
        };
}
