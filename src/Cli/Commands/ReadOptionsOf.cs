using System.CommandLine;
using RaftCluster.Client;

namespace RaftCluster.Cli;

internal sealed class ReadOptionsOf
{
    private readonly Option<Consistency> _consistency = new("--consistency")
    {
        Description = "How fresh the response must be: linearizable, session, bounded (with --max-staleness) or local.",
        DefaultValueFactory = _ => Consistency.Linearizable,
        HelpName = "level",
    };

    private readonly Option<TimeSpan?> _staleness = new("--max-staleness")
    {
        Description = "With --consistency bounded: how far behind the leader the response may be, such as 500ms.",
        HelpName = "time",
        CustomParser = result => Durations.Parse(result),
    };

    private readonly Option<bool> _noFallback = new("--no-fallback")
    {
        Description =
            "Fails if the node can't provide the requested consistency, instead of falling back to the leader "
            + "or fewer replicas.",
    };

    private readonly MomentOptionsOf _moment;
    private readonly Terminal _terminal;
    private bool _hasWarned;

    internal ReadOptionsOf(Command command, Terminal terminal)
    {
        _terminal = terminal;
        _moment = new MomentOptionsOf(command, terminal);
        command.Add(_consistency);
        command.Add(_staleness);
        command.Add(_noFallback);
    }

    internal async Task<ReadOptions> FromAsync(CommandContext context, RaftClusterClient client) =>
        From(context.Parsed, await _moment.RevisionAsync(context, client));

    private ReadOptions From(ParseResult parsed, long? revision) =>
        new()
        {
            Revision = revision,
            // Without --consistency, pass null instead of the default that the help shows, so that the client's own
            // setting applies.
            Consistency = parsed.GetResult(_consistency) is { Implicit: false } ? parsed.GetValue(_consistency) : null,
            MaxStaleness = parsed.GetValue(_staleness),
            NoFallback = parsed.GetValue(_noFallback),
            OnPartial = WarnOnce,
        };

    private void WarnOnce(string covers)
    {
        if (!Interlocked.Exchange(ref _hasWarned, true))
        {
            var lacks = covers == "this-site" ? "other sites have acknowledged" : "only other replicas have";
            _terminal.Error.WriteLine($"raftctl: warning: the result may lack writes that {lacks}.");
        }
    }
}
