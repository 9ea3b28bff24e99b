using System.CommandLine;
using RaftCluster.Client;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>The options that choose a point in the history: a revision, or a time.</summary>
internal sealed class MomentOptionsOf
{
    private readonly Option<long?> _revision;
    private readonly Option<DateTimeOffset?> _time;

    internal MomentOptionsOf(Command command)
        : this(
            command,
            new("--rev") { Description = "Reads as of this revision.", HelpName = "revision" },
            new("--at") { Description = "Reads as of this time, such as 2030-01-31T14:04:00+01:00." }
        ) { }

    internal MomentOptionsOf(Command command, Option<long?> revision, Option<DateTimeOffset?> time)
    {
        (_revision, _time) = (revision, time);
        time.HelpName = "time";
        time.CustomParser = result =>
        {
            if (!Measures.TryReadMoment(result.Tokens[0].Value, out var moment))
            {
                result.AddError($"{time.Name} takes {Measures.MomentForm}.");
            }

            return moment;
        };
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

    /// <summary>The specified revision, or the last one up to the specified time; null for neither.</summary>
    internal async Task<long?> RevisionAsync(CommandContext context, RaftClusterClient client) =>
        context.Parsed.GetValue(_time) is { } time
            ? await client.Tables.GetRevisionAtAsync(time, context.Cancellation)
            : context.Parsed.GetValue(_revision);

    /// <summary>The specified revision, or the first one after the specified time; null for neither.</summary>
    internal async Task<long?> FirstRevisionAsync(CommandContext context, RaftClusterClient client) =>
        context.Parsed.GetValue(_revision) ?? (await RevisionAsync(context, client) + 1);
}
