using System.Collections.Immutable;
using System.CommandLine;
using RaftCluster.Client;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>
/// Runs the steps of <c>token rotate</c> and <c>cert rotate</c>. A step copies new files to every member with the
/// operator's command, and waits until all members use them. An interrupted run can be repeated.
/// </summary>
internal sealed class Rotation(CommandContext context, RaftClusterOptions options, string exec, TimeSpan within)
{
    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(500);

    private ListedMember? _lastAsked;

    internal CommandContext Context => context;

    /// <summary>The members that <see cref="ExamineAsync"/> has found.</summary>
    internal ImmutableArray<ListedMember> Members { get; private set; } = [];

    internal RaftClusterOptions Options => options;

    /// <summary>Creates a command with the common options. Its action returns why it has stopped, or null.</summary>
    internal static Command CreateCommand(
        Terminal terminal,
        GlobalOptions globals,
        string description,
        Func<Rotation, Task<Failure?>> run
    )
    {
        var exec = new Option<string>("--exec")
        {
            Description =
                "The shell command that copies the new files to a node. It may use {node}, {host} and "
                + "{files} (the directory with the files).",
            HelpName = "command",
            Required = true,
        };
        var within = new Option<TimeSpan>("--within")
        {
            Description = "How long to wait for the nodes to load the new files.",
            HelpName = "time",
            CustomParser = Durations.Parse,
            DefaultValueFactory = _ => TimeSpan.FromMinutes(3),
        };
        var command = new Command("rotate", description) { exec, within };
        command.SetAction(
            CommandContext.Action(
                terminal,
                globals,
                async context =>
                {
                    var parsed = context.Parsed;
                    if (await context.ChooseClusterAsync() is not { } options)
                    {
                        return ExitCodes.Usage;
                    }

                    var rotation = new Rotation(
                        context,
                        options,
                        parsed.GetRequiredValue(exec),
                        parsed.GetValue(within)
                    );
                    var failure = await rotation.RunAsync(run);
                    return failure?.Report(terminal, context.Json) ?? ExitCodes.Ok;
                }
            )
        );
        return command;
    }

    private async Task<Failure?> RunAsync(Func<Rotation, Task<Failure?>> run)
    {
        try
        {
            return await run(this);
        }
        catch (ClusterUnavailableException away) when (_lastAsked is { } member)
        {
            return Failure.Of(away)! with
            {
                Message = $"{member.Id} can't be reached at {member.Url}: {RootCause.Of(away)}",
                Hint =
                    Failure.OfMismatch(away)
                    ?? $"Nothing was changed, because {member.Id} would be locked out. Start it, or remove it.",
            };
        }
    }

    /// <summary>Finds the members. One that is down would miss a step and be locked out, so all must respond.</summary>
    internal async Task<Dictionary<string, NodeReport>> ExamineAsync(RaftClusterClient client, bool isForTokens = false)
    {
        // A member without a URL is only a placeholder in the list of members. It has no node that could take files.
        var listed = await client.Members.ListAsync(context.Cancellation);
        Members = [.. listed.Members.Where(member => member.Url is not null && !IsGone(member))];
        var reports = new Dictionary<string, NodeReport>();
        foreach (var member in Members)
        {
            try
            {
                reports[member.Id] = await ReportOfAsync(client, member);
            }
            catch (RaftClusterException rejected)
                when (isForTokens && member.Replica is true && rejected.Code == "unauthenticated")
            {
                // A replica with --join-token-file must not get the administrators' token.
                Members = Members.Remove(member);
            }
        }

        return reports;

        // Nothing is lost with a read replica that is locked out.
        static bool IsGone(ListedMember member) => member is { Replica: true, LastContactMs: null or > 5000 };
    }

    internal Task<NodeReport> ReportOfAsync(RaftClusterClient client, ListedMember member)
    {
        _lastAsked = member;
        return client.GetNodeReportAsync(member.Url!, context.Timeout, context.Cancellation);
    }

    /// <summary>Runs one step.</summary>
    /// <param name="goal">What holds for a member afterwards, as in "accepts the new token".</param>
    /// <param name="write">Writes a member's files into a folder.</param>
    /// <param name="holds">Asks a member whether the goal holds.</param>
    /// <param name="isPair">
    /// Whether the files are a certificate and its key. A node can't start with only one of them, so each member must
    /// use its pair before the next one gets any.
    /// </param>
    /// <returns>Why it has stopped; null if it is done.</returns>
    internal async Task<Failure?> StepAsync(
        string goal,
        Action<ListedMember, string> write,
        Func<ListedMember, Task<bool>> holds,
        bool isPair = false
    )
    {
        foreach (var group in Members.Chunk(isPair ? 1 : int.MaxValue))
        {
            if (await InstallOnAsync(group) is { } stopped)
            {
                return stopped;
            }
        }

        await SayAsync("step", $"every node {goal}");
        return null;

        async Task<Failure?> InstallOnAsync(ListedMember[] group)
        {
            foreach (var member in group)
            {
                if (!await HoldsAsync(member) && await InstallAsync(member, write) is { } ending)
                {
                    return Stopped(ExitCodes.Local, $"the command for {member.Id} {ending}", member, isPair);
                }
            }

            var poller = new Poller(context, _pause, within);
            foreach (var member in group)
            {
                while (!await HoldsAsync(member))
                {
                    if (!await poller.NextAsync())
                    {
                        return Stopped(
                            ExitCodes.OutcomeUnknown,
                            $"{member.Id} did not report within {Durations.Short(within)} that it {goal}: check "
                                + "that --exec replaces the files that it reads, and see its log",
                            member,
                            isPair
                        );
                    }
                }
            }

            return null;
        }

        async Task<bool> HoldsAsync(ListedMember member)
        {
            try
            {
                return await holds(member);
            }
            catch (RaftClusterException)
            {
                return false;
            }
        }
    }

    internal Task SayAsync(string name, string words) =>
        context.PrintAsync(new RestartLine(name), CliJson.Readable.RestartLine, words);

    /// <summary>The failure of a run that has changed nothing.</summary>
    internal static Failure Refusal(string message) => new(ExitCodes.Usage, "usage", message, Hint: null);

    private static Failure Stopped(int exitCode, string message, ListedMember member, bool isPair) =>
        new(
            exitCode,
            "rotation-stopped",
            message,
            isPair
                ? $"If {member.Id} has only one of node.crt and node.key, it can't start again: 'raftctl doctor' "
                    + "shows that. Repeat the command before you restart it."
                : "The cluster works as before. Repeat the command to resume.",
            Outcome.Unknown
        );

    /// <summary>
    /// Writes a member's files into a temporary folder, and runs the operator's command (<c>--exec</c>) on it. Returns
    /// how that command failed; null if it succeeded.
    /// </summary>
    private async Task<string?> InstallAsync(ListedMember member, Action<ListedMember, string> write)
    {
        // The files are secret, and only the current user can enter a temporary folder that is made this way.
        var folder = Directory.CreateTempSubdirectory("raftctl-");
        try
        {
            write(member, folder.FullName);
            return await Shell.RunAsync(
                context,
                exec.Replace("{files}", folder.FullName, StringComparison.Ordinal),
                member
            );
        }
        finally
        {
            DirectoryEntries.DeleteTree(folder.FullName);
        }
    }
}
