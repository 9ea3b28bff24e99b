using System.CommandLine;
using System.Threading.Channels;
using RaftCluster.Cli.Up;

namespace RaftCluster.Cli;

/// <summary><c>raftctl up</c>: a cluster on this machine, kept running until Ctrl-C.</summary>
internal static class UpCommand
{
    private const int MaxNodes = 9;
    private const int MaxReplicas = 32;

    internal static Command Create(Terminal terminal, GlobalOptions globals)
    {
        var nodes = new Option<int?>("--nodes", "-n")
        {
            Description = "The number of nodes. Default: 3, or the size of the cluster that already exists in --data.",
            HelpName = "count",
        };
        var replicas = new Option<int?>("--replicas")
        {
            Description = "The number of read replicas to run in addition to the nodes, on the next ports. Default: 0.",
            HelpName = "count",
        };
        var data = new Option<string>("--data")
        {
            Description = "The directory for the nodes' data and logs. Reusing a directory restarts the same cluster.",
            HelpName = "folder",
            DefaultValueFactory = _ => "./data",
        };
        var http = new Option<int?>("--http-port")
        {
            Description = "The first node's HTTP port; the other nodes use the next ports. Default: 8001.",
            HelpName = "port",
        };
        var peer = new Option<int?>("--peer-port")
        {
            Description = "The first node's peer port; the other nodes use the next ports. Default: 7001.",
            HelpName = "port",
        };
        var site = new Option<string?>("--site")
        {
            Description = "The cluster's site name, which identifies it to other clusters that share tables with it.",
            HelpName = "name",
        };
        var profile = new Option<string?>("--profile")
        {
            Description = "The nodes' profile. With 'production', 'raftctl doctor' checks the production checklist.",
        };
        profile.AcceptOnlyFromAmong("none", "production");
        var noRestart = new Option<bool>("--no-restart") { Description = "Does not restart a node that dies." };
        var logLevel = new Option<string>("--log-level")
        {
            Description = "The log level of the nodes, which log to <data>/<node>/node.log.",
            HelpName = "level",
            DefaultValueFactory = _ => "info",
        };
        var command = new Command("up", "Starts a cluster on this machine and keeps it running until Ctrl-C.")
        {
            nodes,
            replicas,
            data,
            profile,
            http,
            peer,
            site,
            noRestart,
            logLevel,
        };
        var access = new LocalAccess();
        Array.ForEach(access.Options, command.Options.Add);
        command.Validators.Add(result =>
        {
            if (result.Given(nodes) is < 1 or > MaxNodes)
            {
                result.AddError($"--nodes must be from 1 to {MaxNodes}.");
            }

            if (result.Given(replicas) is < 0 or > MaxReplicas)
            {
                result.AddError($"--replicas must be from 0 to {MaxReplicas}.");
            }

            // Each further node takes the next port, so the first port must leave space for all of them.
            foreach (var port in (Option<int?>[])[http, peer])
            {
                if (result.Given(port) is < 1 or > ushort.MaxValue - MaxNodes)
                {
                    result.AddError($"{port.Name} must be from 1 to {ushort.MaxValue - MaxNodes}.");
                }
            }
        });
        command.SetAction(
            CommandContext.Action(
                terminal,
                globals,
                context =>
                {
                    var parsed = context.Parsed;
                    var layoutOptions = new LayoutOptions(
                        parsed.GetRequiredValue(data),
                        parsed.GetValue(nodes),
                        parsed.GetValue(http),
                        parsed.GetValue(peer)
                    )
                    {
                        Site = parsed.GetValue(site),
                        Replicas = parsed.GetValue(replicas) ?? 0,
                    };
                    return RunAsync(
                        context,
                        layoutOptions,
                        access,
                        parsed.GetValue(profile),
                        parsed.GetRequiredValue(logLevel),
                        restarts: !parsed.GetValue(noRestart)
                    );
                }
            )
        );
        return command;
    }

    private static async Task<int> RunAsync(
        CommandContext context,
        LayoutOptions layoutOptions,
        LocalAccess access,
        string? profile,
        string logLevel,
        bool restarts
    )
    {
        try
        {
            using var folderLock = FolderLock.Acquire(Path.GetFullPath(layoutOptions.Folder));
            var layout = ClusterLayout.Open(layoutOptions).WithReplicas(layoutOptions.Replicas);
            Ports.MustBeFree(layout);
            var program = NodeProgram.Find() with
            {
                NodeArguments =
                [
                    .. access.ArgumentsOf(context.Parsed),
                    .. (string[])(profile is null ? [] : ["--profile", profile]),
                ],
            };
            var token = access.OpenToken(context.Parsed);
            // Save only after all checks, so that a failed start leaves no layout that the next one would have to
            // match.
            layout.Save();
            if (!context.Json)
            {
                WarnOfOtherContext(context.Terminal, layout);
            }

            var events = Channel.CreateUnbounded<UpEvent>(new UnboundedChannelOptions { SingleReader = true });
            var reporting = Reporter(context, layout).ReportAsync(events.Reader);
            try
            {
                await KeepUpAsync(context, layout, program, token, logLevel, restarts, events.Writer);
            }
            finally
            {
                events.Writer.Complete();
                await reporting;
            }

            return ExitCodes.Ok;
        }
        catch (UpRejectedException rejected)
        {
            return context.Fail(ExitCodes.Local, "up-failed", rejected.Message);
        }
    }

    /// <summary>Warns if the user's next command, such as a tutorial's, would change another cluster.</summary>
    private static void WarnOfOtherContext(Terminal terminal, ClusterLayout layout)
    {
        try
        {
            var named = terminal.Variable(Target.ContextVariable)?.Trim();
            var saved = named is null ? ContextFile.Current(terminal) : ContextFile.Read(terminal).Find(named);
            var urls = layout.Nodes.Select(static node => node.Http.GetLeftPart(UriPartial.Authority)).ToList();
            if (saved is not null && !saved.Endpoints.Any(urls.Contains))
            {
                var remedy = named is null ? "run 'raftctl context unset'" : "unset RAFT_CONTEXT";
                terminal.Error.WriteLine(
                    $"raftctl: other commands use the context {saved.Name}, and not this cluster. Give them "
                        + $"--endpoints {urls[0]}, or {remedy}."
                );
            }
        }
        catch (IOException)
        {
            // This command needs no context. Those that do will say why the file can't be read.
        }
    }

    private static async Task KeepUpAsync(
        CommandContext context,
        ClusterLayout layout,
        NodeProgram program,
        string? token,
        string logLevel,
        bool restarts,
        ChannelWriter<UpEvent> events
    )
    {
        var stop = context.Cancellation;
        // Hurry is cancelled by a second Ctrl-C, which asks to stop the nodes at once.
        var cluster = new Cluster(layout, events, context.Terminal.Time, token, context.Terminal.Hurry);
        try
        {
            cluster.Start(program, logLevel, restarts);
            var leader = await cluster.BecomeReadyAsync(ReadyWithin(context), stop);
            await cluster.SuperviseAsync(leader, stop);
        }
        catch (OperationCanceledException) when (stop.IsCancellationRequested)
        {
            // Ctrl-C is how this command ends.
        }
        finally
        {
            await events.WriteAsync(new UpEvent.Stopping(), CancellationToken.None);
            await cluster.DisposeAsync();
            await events.WriteAsync(new UpEvent.Stopped(), CancellationToken.None);
        }
    }

    /// <summary>
    /// Returns how long the cluster may take to become ready: a minute, because recovering a large log is slow, or a
    /// longer --timeout.
    /// </summary>
    private static TimeSpan ReadyWithin(CommandContext context) =>
        context.Timeout > TimeSpan.FromMinutes(1) ? context.Timeout : TimeSpan.FromMinutes(1);

    private static UpReporter Reporter(CommandContext context, ClusterLayout layout)
    {
        if (context.Json)
        {
            return new JsonReporter(context.Terminal);
        }

        if (context.Terminal.IsInteractive)
        {
            return new LiveReporter(context.Terminal, layout);
        }

        return new PlainReporter(context.Terminal, layout);
    }
}
