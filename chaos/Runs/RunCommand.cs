using System.CommandLine;
using System.Globalization;
using System.Text.RegularExpressions;
using RaftCluster.Chaos.Applications;
using RaftCluster.Chaos.Faults;
using RaftCluster.Chaos.Network;
using Spectre.Console;

namespace RaftCluster.Chaos.Runs;

/// <summary>The commands <c>run</c>, <c>check</c> and <c>list</c>.</summary>
internal static partial class RunCommand
{
    private const string Proxies = "proxies";
    private const string Namespaces = "namespaces";

    /// <summary>Makes <c>run</c>.</summary>
    public static Command Create()
    {
        var common = new CommonOptions("all");
        var time = CommonOptions.Time("--time", "How long faults are injected: 90s, 10m, 1h.", TimeSpan.FromMinutes(2));
        var load = new Option<int>("--load")
        {
            Description = "Multiplies the number of clients: 1 to 16.",
            DefaultValueFactory = _ => 1,
        };
        load.Validators.Add(result =>
        {
            if (result.GetValueOrDefault<int>() is < 1 or > 16)
            {
                result.AddError("--load must be 1 to 16.");
            }
        });
        var replicas = new Option<int>("--replicas")
        {
            Description = "How many read replicas join, 0 to 6. Clients read there at every level.",
        };
        replicas.Validators.Add(result =>
        {
            if (result.GetValueOrDefault<int>() is < 0 or > 6)
            {
                result.AddError("--replicas must be 0 to 6.");
            }
        });
        var cycles = new Option<bool>("--cycles")
        {
            Description =
                "Kill all nodes, and cut all power, much more often than usual: "
                + "about half of the faults that are injected.",
        };
        var placed = new Option<bool>("--placed")
        {
            Description = "Shard the leaderless tables with three replicas, and move their partitions continuously.",
        };
        var indexes = new Option<bool>("--indexes")
        {
            Description = "Also write a table with indexes, contend for unique values, and build an index again.",
        };
        var slow = new Option<bool>("--slow")
        {
            Description = "For a slow or busy machine: fewer requests and comparisons, and elections wait 2 s.",
        };
        var network = new Option<string>("--network")
        {
            Description =
                "How nodes are connected: by the harness's proxies, or by bridged network namespaces (needs root, ip, "
                + "nft and nsenter).",
            DefaultValueFactory = _ => Proxies,
        };
        network.AcceptOnlyFromAmong(Proxies, Namespaces);
        var links = Distance.Option();
        var mutant = new Option<string?>("--mutant")
        {
            Description = "The deliberate bug to enable in a chaos build of the node; see 'mutants'.",
            Hidden = Installation.IsPackaged,
        };
        var command = new Command(
            "run",
            "Starts a cluster, injects faults under its own workloads, and checks their history.\n\n"
                + "Exit codes: 0 ok, 1 violated, 2 usage, 3 --network is not available, 4 unknown, "
                + "130 interrupted and nothing wrong until then."
        )
        {
            time,
            load,
            replicas,
            cycles,
            placed,
            indexes,
            slow,
            network,
            links,
            mutant,
        };
        common.AddTo(command);
        command.SetAction(
            (parsed, stop) =>
            {
                var options = common.Read(parsed, parsed.GetValue(time)) with
                {
                    Load = parsed.GetValue(load),
                    Replicas = parsed.GetValue(replicas),
                    Cycles = parsed.GetValue(cycles),
                    Placed = parsed.GetValue(placed),
                    Indexes = parsed.GetValue(indexes),
                    Slow = parsed.GetValue(slow),
                    Network = parsed.GetValue(network) == Namespaces ? NetworkKind.Namespaces : NetworkKind.Proxies,
                    Links = parsed.GetRequiredValue(links),
                    Mutant = parsed.GetValue(mutant),
                };
                return StartAsync(options, FaultList.All, stop);
            }
        );
        return command;
    }

    /// <summary>Makes <c>check</c>.</summary>
    public static Command CreateCheck()
    {
        var folder = new Argument<string>("folder") { Description = "The directory of a run." };
        var command = new Command(
            "check",
            "Checks the history of a run again, and rewrites its report. The exit codes are those of the run."
        )
        {
            folder,
        };
        command.SetAction(parsed => RunSuite.Check(Path.GetFullPath(parsed.GetRequiredValue(folder))));
        return command;
    }

    /// <summary>Makes <c>list</c>.</summary>
    public static Command CreateList()
    {
        var command = new Command("list", "Shows all faults, and whether they can be injected here.");
        command.SetAction(
            async (_, _) =>
            {
                var machine = await Machine.ProbeAsync();
                var table = new Table()
                    .Border(TableBorder.Rounded)
                    .AddColumns("fault", "what it does", "commands", "here");
                foreach (var fault in FaultList.All)
                {
                    table.AddRow(
                        fault.Name,
                        Markup.Escape(fault.What),
                        TestCommand.Faults.Contains(fault) ? "test, run"
                            : FaultList.Default.Contains(fault) ? "run"
                            : "run (by name)",
                        WhyNot(fault, machine) is { } whyNot ? $"[yellow]no[/]: {Markup.Escape(whyNot)}" : "yes"
                    );
                }

                Terminal.Open().Write(table);
                return Verdicts.Ok;
            }
        );
        return command;
    }

    /// <summary>A time as it is written on the command line.</summary>
    /// <returns>Null unless it is a time from 10 s to 24 h.</returns>
    public static TimeSpan? Time(string text)
    {
        if (
            TimeForm().Match(text) is not { Success: true } match
            || !double.TryParse(match.Groups[1].Value, CultureInfo.InvariantCulture, out var number)
        )
        {
            return null;
        }

        var time = match.Groups[2].Value switch
        {
            "h" => TimeSpan.FromHours(number),
            "m" => TimeSpan.FromMinutes(number),
            _ => TimeSpan.FromSeconds(number),
        };
        return time >= TimeSpan.FromSeconds(10) && time <= TimeSpan.FromHours(24) ? time : null;
    }

    private static string? WhyNot(Fault fault, Machine machine) =>
        fault.WhyNot(machine) ?? (fault.WhyNotIn(NetworkKind.Proxies) is null ? null : machine.WhyNoNamespaces);

    /// <summary>Checks the folder, the faults and the scenario of a command line, and then starts its run.</summary>
    /// <param name="options">The options.</param>
    /// <param name="offered">The faults that the command can inject.</param>
    /// <param name="stop">Interrupts the run.</param>
    public static async Task<int> StartAsync(RunOptions options, IReadOnlyList<Fault> offered, CancellationToken stop)
    {
        IReadOnlyList<PlannedFault>? planned = null;
        IReadOnlyList<Fault> faults;
        var option = "--faults";
        try
        {
            string? unknown = null;
            IReadOnlyList<Fault> all = options.Soak is null ? [.. offered.Intersect(FaultList.Default)] : offered;
            faults = options.Faults == "all" ? all : FaultList.Parse(options.Faults, out unknown);
            if (unknown is not null)
            {
                throw new HarnessException($"'{unknown}' is not a fault; 'list' shows them all");
            }

            if (options.Scenario is { } file)
            {
                option = $"--scenario {file}";
                var scenario = Scenario.Read(file);
                planned = scenario.Plan();
                faults = [.. planned.Select(each => each.Fault).Distinct()];
                options = options with
                {
                    Nodes = scenario.Nodes ?? options.Nodes,
                    Time = options.Application is null ? planned.Max(each => each.At + each.Hold) : options.Time,
                };
            }

            if (faults.Except(offered).FirstOrDefault() is { } unfit)
            {
                throw new HarnessException($"only 'run' injects {unfit.Name}; 'list' shows the faults of 'test'");
            }

            option = $"--folder {options.Folder}";
            if (Directory.CreateDirectory(options.Folder).EnumerateFileSystemInfos().Any())
            {
                throw new HarnessException("it is not empty; a run needs a new or empty directory");
            }
        }
        catch (Exception wrong)
            when (wrong is HarnessException or IOException or UnauthorizedAccessException or ArgumentException)
        {
            await Console.Error.WriteLineAsync($"{option}: {wrong.Message}", CancellationToken.None);
            return Verdicts.Usage;
        }

        return await RunSuite.RunAsync(options, planned, faults, stop);
    }

    [GeneratedRegex(@"^(\d{1,6}(?:\.\d+)?)([smh])$")]
    private static partial Regex TimeForm();
}
