using System.CommandLine;
using System.CommandLine.Parsing;
using System.Globalization;
using RaftCluster.Bench.Feeds;
using RaftCluster.Bench.Load;
using RaftCluster.Bench.Recovery;
using RaftCluster.Bench.Servers;
using RaftCluster.Bench.Wire;

namespace RaftCluster.Bench;

/// <summary>
/// The command line of <c>bench</c>, the load generator that measures this product and compares it with etcd.
/// </summary>
internal static partial class BenchCommand
{
    /// <summary>Creates it.</summary>
    public static RootCommand Create() =>
        new("Puts the same load on this product and on etcd, in turn.")
        {
            CostBesideEtcd(),
            TablesBesidePostgres(),
            EveryOperation(),
            SignInCost(),
            WholeSuite(),
            Growth(),
            AtScale(),
            Archive(),
            Measure(),
            InPairs(),
            CatchUp(),
            Restart(),
            Feeds(),
            Regions(),
            BetweenSites(),
            MergedRows(),
            Sessions(),
            OfDevices(),
            OfBacklog(),
            Documents(),
            Webhooks(),
            Jobs(),
            Gaps(),
            Kills(),
            Spread(),
            OfReplicas(),
            ManyTables(),
            Elections(),
            Answer(),
        };

    private static Command Measure()
    {
        var against = new Option<string>("--against")
        {
            Description = "The products.",
            DefaultValueFactory = _ => "both",
        };
        against.AcceptOnlyFromAmong("raft", "etcd", "both");
        var api = new Option<string>("--api")
        {
            Description = "The protocol for this product.",
            DefaultValueFactory = _ => "http1",
        };
        api.AcceptOnlyFromAmong("http1", "http2", "grpc", "json");
        var etcdApi = new Option<string>("--etcd-api")
        {
            Description = "What is spoken with etcd.",
            DefaultValueFactory = _ => "grpc",
        };
        etcdApi.AcceptOnlyFromAmong("grpc", "json");
        var duration = Span("--duration", "How long a round lasts.", "10s");
        var warmUp = Span("--warmup", "How long each product is warmed up with each work.", "3s");
        var clients = List("--clients", "How many requests are under way.", "1,16,64", name => Number(name, 1, 4_096));
        var connections = Number(
            "--conns",
            "The most gRPC or HTTP/2 connections; more clients share them.",
            8,
            1,
            4_096
        );
        var works = List("--work", WorkNames.All + ".", "put,get-linearizable,get-local", WorkNames.Parse);
        var vias = List(
            "--via",
            "The node that is asked: leader, follower.",
            "leader",
            name =>
                name switch
                {
                    "leader" => Via.Leader,
                    "follower" => Via.Follower,
                    _ => throw new FormatException($"no node is called '{name}': leader, follower"),
                }
        );
        var roundTrips = List(
            "--round-trips",
            "Milliseconds between any two nodes, as in three zones; needs root. 0 alone uses the loopback.",
            "0",
            text => Number(text, 0, 100)
        );
        var keySize = Number("--key-size", "Bytes in a key.", 32, 12, 120);
        var valueSize = Number("--value-size", "Bytes in a value.", 256, 1, 16_000);
        var keys = Number("--keys", "How many rows.", 1_000_000, WorkNames.TransactionKeys, 10_000_000);
        var repeat = Number("--repeat", "How often everything is measured.", 3, 1, 100);
        var noCeiling = new Option<bool>("--no-ceiling") { Description = "Don't measure the load generator itself." };
        var folder = new Option<string>("--folder")
        {
            Description = "Where data and logs go, in a new folder that is removed afterwards.",
            DefaultValueFactory = _ => Path.GetTempPath(),
        };
        var output = new Option<string?>("--output") { Description = "Where the JSON report goes." };
        var program = ProgramOption();
        var beside = new Option<string[]>("--beside")
        {
            Description = "Another build of the node, which takes turns with it; may be repeated.",
        };
        var etcd = new Option<string>("--etcd")
        {
            Description = "The etcd program.",
            DefaultValueFactory = _ => "etcd",
        };

        var command = new Command("run", "Measures.")
        {
            against,
            api,
            etcdApi,
            duration,
            warmUp,
            clients,
            connections,
            works,
            vias,
            roundTrips,
            keySize,
            valueSize,
            keys,
            repeat,
            noCeiling,
            folder,
            output,
            program,
            beside,
            etcd,
        };
        command.Validators.Add(parsed =>
        {
            // An omitted option is valid, and an option that is invalid by itself has already been reported.
            if (
                parsed.GetResult(works) is { } given
                && !given.Errors.Any()
                && parsed.GetResult(valueSize) is { } size
                && !size.Errors.Any()
                && parsed.GetValue(works)!.Contains(Work.Transaction)
                && parsed.GetValue(valueSize) > WorkNames.LongestTransactionValue
            )
            {
                parsed.AddError($"with --work txn a value has at most {WorkNames.LongestTransactionValue} bytes");
            }
        });
        command.SetAction(
            (parsed, stop) =>
                OrOneLineAsync(
                    new Run(
                        new BenchOptions
                        {
                            Against = parsed.GetRequiredValue(against),
                            Api = parsed.GetValue(api) switch
                            {
                                "http2" => Dialects.RaftHttp2,
                                "grpc" => Dialects.EtcdGrpc,
                                "json" => Dialects.EtcdJson,
                                _ => Dialects.Raft,
                            },
                            EtcdApi = parsed.GetRequiredValue(etcdApi),
                            Duration = parsed.GetValue(duration),
                            WarmUp = parsed.GetValue(warmUp),
                            Clients = parsed.GetRequiredValue(clients),
                            Connections = parsed.GetValue(connections),
                            Works = parsed.GetRequiredValue(works),
                            Vias = parsed.GetRequiredValue(vias),
                            RoundTrips = parsed.GetRequiredValue(roundTrips),
                            KeySize = parsed.GetValue(keySize),
                            ValueSize = parsed.GetValue(valueSize),
                            Keys = parsed.GetValue(keys),
                            Repeats = parsed.GetValue(repeat),
                            Ceiling = !parsed.GetValue(noCeiling),
                            Folder = DataFolderIn(parsed.GetRequiredValue(folder)),
                            Output = parsed.GetValue(output),
                            Program = parsed.GetValue(program),
                            Beside = parsed.GetValue(beside) ?? [],
                            EtcdProgram = parsed.GetRequiredValue(etcd),
                        }
                    ).MeasureAsync(stop)
                )
        );
        return command;
    }

    private static Command CatchUp()
    {
        var behind = Number("--behind", "How many MiB the follower lacks.", 1024, 1, 16_384);
        var (folder, program) = RecoveryOptions();
        var command = new Command("catch-up", "Measures how a follower that lacks a lot catches up, under load.")
        {
            behind,
            folder,
            program,
        };
        command.SetAction(
            async (parsed, stop) =>
            {
                using var run = Recovery(parsed, folder, program);
                return await OrOneLineAsync(run.CatchUpAsync((long)parsed.GetValue(behind) << 20, stop));
            }
        );
        return command;
    }

    private static Command Restart()
    {
        var rows = Number("--rows", "How many rows of 256 bytes.", 1_000_000, 1, 10_000_000);
        var (folder, program) = RecoveryOptions();
        var command = new Command("restart", "Measures how long killed nodes with many rows take until they serve.")
        {
            rows,
            folder,
            program,
        };
        command.SetAction(
            async (parsed, stop) =>
            {
                using var run = Recovery(parsed, folder, program);
                return await OrOneLineAsync(run.RestartAsync(parsed.GetValue(rows), stop));
            }
        );
        return command;
    }

    private static Command Feeds()
    {
        var readers = List(
            "--readers",
            "How many readers follow ten rows each, round by round.",
            "0,1000",
            name => Number(name, 0, 10_000)
        );
        var all = Number("--all", "How many more follow everything.", 10, 1, 1_000);
        var via = new Option<string>("--via")
        {
            Description = "The node they read from: leader, follower.",
            DefaultValueFactory = _ => "leader",
        };
        via.AcceptOnlyFromAmong("leader", "follower");
        var clients = Number("--clients", "How many writes are under way.", 64, 1, 4_096);
        var duration = Span("--duration", "How long a round lasts.", "5s");
        var repeat = Number("--repeat", "How often everything is measured.", 6, 1, 100);
        var (folder, program) = RecoveryOptions();
        var command = new Command("feeds", "Measures what readers of the change feed cost those who write.")
        {
            readers,
            all,
            via,
            clients,
            duration,
            repeat,
            folder,
            program,
        };
        command.SetAction(
            async (parsed, stop) =>
            {
                using var run = new FeedsRun(
                    parsed.GetValue(program) ?? Repository.Node(),
                    DataFolderIn(parsed.GetRequiredValue(folder))
                );
                return await OrOneLineAsync(
                    run.MeasureAsync(
                        parsed.GetRequiredValue(readers),
                        parsed.GetValue(all),
                        parsed.GetValue(via) == "follower" ? Via.Follower : Via.Leader,
                        parsed.GetValue(clients),
                        parsed.GetValue(duration),
                        parsed.GetValue(repeat),
                        stop
                    )
                );
            }
        );
        return command;
    }

    private static (Option<string> Folder, Option<string?> Program) RecoveryOptions() =>
        (
            new Option<string>("--folder")
            {
                Description = "Where data and logs go, in a new folder that is removed afterwards.",
                DefaultValueFactory = _ => Path.GetTempPath(),
            },
            ProgramOption()
        );

    /// <summary>Gives a command the node's program and a data folder, which is removed afterwards.</summary>
    private static Command WithNode(Command command, Func<ParseResult, string, string, CancellationToken, Task> measure)
    {
        var (folder, program) = RecoveryOptions();
        command.Add(folder);
        command.Add(program);
        command.SetAction(
            (parsed, stop) =>
                OrOneLineAsync(async () =>
                {
                    var data = Directory.CreateDirectory(DataFolderIn(parsed.GetRequiredValue(folder)));
                    try
                    {
                        await measure(parsed, parsed.GetValue(program) ?? Repository.Node(), data.FullName, stop);
                        return 0;
                    }
                    finally
                    {
                        data.Delete(recursive: true);
                    }
                })
        );
        return command;
    }

    private static Option<string> RaftctlOption() =>
        new("--raftctl") { Description = "The raftctl program.", DefaultValueFactory = _ => "raftctl" };

    private static Option<string?> ProgramOption() =>
        new("--program")
        {
            Description = "The node: an assembly, or a program of its own; without it, this working copy's.",
        };

    private static RecoveryRun Recovery(ParseResult parsed, Option<string> folder, Option<string?> program) =>
        new(parsed.GetValue(program) ?? Repository.Node(), DataFolderIn(parsed.GetRequiredValue(folder)));

    private static Task<int> OrOneLineAsync(Task<int> run) => OrOneLineAsync(() => run);

    private static async Task<int> OrOneLineAsync(Func<Task<int>> run)
    {
        try
        {
            return await run();
        }
        catch (Exception failed)
            when (failed is IOException or Failover.RefusedException or System.ComponentModel.Win32Exception)
        {
            // A server that won't start or a missing program is a problem of the machine, not of this code.
            await Console.Error.WriteLineAsync($"bench: {failed.Message}");
            return 1;
        }
        catch (OperationCanceledException)
        {
            await Console.Error.WriteLineAsync("bench: stopped");
            return 130;
        }
    }

    private static Command Answer()
    {
        var port = Number("--port", "The loopback port.", 0, 0, ushort.MaxValue);
        var grpc = new Option<bool>("--grpc") { Description = "Answer gRPC calls." };
        var valueSize = Number("--value-size", "Bytes in a value.", 256, 1, 16_000);
        var command = new Command("answer", "The server that the ceiling is measured with.") { port, grpc, valueSize };
        command.Hidden = true;
        command.SetAction(
            (parsed, stop) =>
                Answerer.RunAsync(parsed.GetValue(port), parsed.GetValue(grpc), parsed.GetValue(valueSize), stop)
        );
        return command;
    }

    private static Option<int> Number(string name, string description, int value, int least, int most) =>
        new(name)
        {
            Description = $"{description} [{least}..{most}]",
            DefaultValueFactory = _ => value,
            CustomParser = result => Try(result, text => Number(text, least, most)),
        };

    private static Option<TimeSpan> Span(string name, string description, string value) =>
        new(name)
        {
            Description = $"{description} [{value}]",
            DefaultValueFactory = _ => Span(value),
            CustomParser = result => Try(result, Span),
        };

    private static Option<IReadOnlyList<T>> List<T>(
        string name,
        string description,
        string value,
        Func<string, T> parse
    ) =>
        new(name)
        {
            Description = $"{description} [{value}]",
            DefaultValueFactory = _ => [.. value.Split(',').Select(parse)],
            CustomParser = result => Try<IReadOnlyList<T>>(result, text => [.. text.Split(',').Select(parse)]),
        };

    private static T? Try<T>(ArgumentResult result, Func<string, T> parse)
    {
        try
        {
            return parse(result.Tokens[0].Value);
        }
        catch (FormatException wrong)
        {
            result.AddError(wrong.Message);
            return default;
        }
    }

    private static int Number(string text, int least, int most) =>
        int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var number)
        && number >= least
        && number <= most
            ? number
            : throw new FormatException($"'{text}' is not a number from {least} to {most}");

    private static TimeSpan Span(string text) =>
        text.EndsWith('s')
        && double.TryParse(
            text.AsSpan(0, text.Length - 1),
            NumberStyles.AllowDecimalPoint,
            CultureInfo.InvariantCulture,
            out var seconds
        )
        && seconds is > 0 and <= 3_600
            ? TimeSpan.FromSeconds(seconds)
            : throw new FormatException($"'{text}' is not a time such as 10s");

    /// <summary>The full path of this process's own data folder inside another folder.</summary>
    private static string DataFolderIn(string parent) =>
        Path.Combine(Path.GetFullPath(parent), $"raftcluster-bench-{Environment.ProcessId}");
}
