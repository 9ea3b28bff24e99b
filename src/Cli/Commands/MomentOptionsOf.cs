using System.CommandLine;
using System.CommandLine.Parsing;
using RaftCluster.Client;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>The options that choose a point in the history: a revision, or a time.</summary>
internal sealed class MomentOptionsOf
{
    private readonly Option<long?> _revision;
    private readonly Option<DateTimeOffset?> _time;

    internal MomentOptionsOf(Command command, Terminal terminal)
        : this(
            command,
            terminal,
            new("--rev") { Description = "Reads as of this revision.", HelpName = "revision" },
            new("--at") { Description = $"Reads as of this time: {TypedMoment.Examples}." }
        ) { }

    internal MomentOptionsOf(Command command, Terminal terminal, Option<long?> revision, Option<DateTimeOffset?> time)
    {
        (_revision, _time) = (revision, time);
        time.HelpName = "time";
        time.CustomParser = result => Parse(result, time.Name, terminal);
        command.Add(revision);
        command.Add(time);
        command.Validators.Add(result =>
        {
            if (result.GetResult(revision) is not null && result.GetResult(time) is not null)
            {
                result.AddError($"{revision.Name} and {time.Name} can't be used together.");
            }
        });
    }

    /// <summary>Reads the value of any option that takes a point in time.</summary>
    internal static DateTimeOffset Parse(ArgumentResult result, string option, Terminal terminal)
    {
        if (TypedMoment.Read(result.Tokens[0].Value, terminal.Time, out var moment) is { } error)
        {
            result.AddError($"{option} {error}.");
        }

        return moment.ToUniversalTime();
    }

    /// <summary>The specified revision, or the last one up to the specified time; null for neither.</summary>
    internal async Task<long?> RevisionAsync(CommandContext context, RaftClusterClient client) =>
        context.Parsed.GetValue(_time) is { } time
            ? await client.Tables.GetRevisionAtAsync(time, context.Cancellation)
            : context.Parsed.GetValue(_revision);

    /// <summary>The specified revision, or the first one after the specified time; null for neither.</summary>
    internal async Task<long?> FirstRevisionAsync(CommandContext context, RaftClusterClient client) =>
        context.Parsed.GetValue(_revision) ?? (await RevisionAsync(context, client) + 1);
}
