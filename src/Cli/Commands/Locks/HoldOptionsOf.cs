using System.CommandLine;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>The options of every command that runs another while it holds a lock.</summary>
internal sealed class HoldOptionsOf
{
    private readonly Argument<string[]> _command = new("command")
    {
        Description = "The command to run, after '--', with its arguments.",
        Arity = ArgumentArity.OneOrMore,
    };

    private readonly Option<TimeSpan> _ttl = new("--ttl")
    {
        Description = "How long the lock stays held after this process dies or loses its connection to the cluster.",
        HelpName = "time",
        CustomParser = Durations.Parse,
        DefaultValueFactory = _ => TimeSpan.FromSeconds(10),
    };

    private readonly Option<TimeSpan?> _wait = new("--wait")
    {
        Description = "How long to wait in the queue; 0 does not wait. Default: no limit.",
        HelpName = "time",
        CustomParser = result => result.Tokens[0].Value is "0" or "0s" ? TimeSpan.Zero : Durations.Parse(result),
    };

    private readonly Option<string?> _owner = new("--owner")
    {
        Description =
            "The holder's name. Processes with the same name count as one holder. Default: a new, unique name.",
        HelpName = "name",
    };

    private readonly Option<TimeSpan> _grace = new("--grace")
    {
        Description = "How long to wait between SIGTERM and SIGKILL when stopping the command.",
        HelpName = "time",
        CustomParser = Durations.Parse,
        DefaultValueFactory = _ => TimeSpan.FromSeconds(5),
    };

    internal HoldOptionsOf(Command command)
    {
        command.Add(_command);
        foreach (var option in (Option[])[_ttl, _wait, _owner, _grace])
        {
            command.Add(option);
        }
    }

    internal string[] Command(ParseResult parsed) => parsed.GetRequiredValue(_command);

    internal TimeSpan Grace(ParseResult parsed) => parsed.GetValue(_grace);

    /// <summary>
    /// The time between SIGTERM and SIGKILL for a command whose raftctl was killed. The lock is then no longer renewed,
    /// but lasts for at least two thirds of its TTL. Waiting at most one third stops the command before the lock
    /// expires.
    /// </summary>
    internal TimeSpan GraceOfOrphan(ParseResult parsed) =>
        TimeSpan.FromTicks(Math.Min(Grace(parsed).Ticks, parsed.GetValue(_ttl).Ticks / 3));

    internal LockOptions From(ParseResult parsed) =>
        new()
        {
            TimeToLive = parsed.GetValue(_ttl),
            Wait = parsed.GetValue(_wait),
            Owner = parsed.GetValue(_owner),
        };
}
