using System.Text.Json;
using RaftCluster.Chaos.History;
using RaftCluster.Chaos.Runs;
using RaftCluster.Chaos.Workloads;

namespace RaftCluster.Chaos.Applications;

/// <summary>Injects faults while the user's command runs, and then checks the cluster.</summary>
/// <param name="options">The options, whose time is the command's timeout.</param>
/// <param name="interrupt">Kills the command, and skips the final checks.</param>
internal sealed class ApplicationRun(RunOptions options, CancellationToken interrupt) : IDisposable
{
    private const int Probes = 6;
    private const int RegisterOperations = 400;

    private readonly CancellationTokenSource _faultsEnd = CancellationTokenSource.CreateLinkedTokenSource(interrupt);
    private CommandRecord? _command;

    /// <summary>Is cancelled when the command has ended.</summary>
    public CancellationToken FaultsEnd => _faultsEnd.Token;

    /// <summary>Runs it to its end.</summary>
    /// <exception cref="HarnessException">The cluster did not start.</exception>
    public async Task RunAsync(ChaosRun run, IReadOnlyList<PlannedFault> plan)
    {
        await run.StartAsync();
        run.Context.ExtraTime = await ReadExtraTimeAsync(run.Group.Nodes[0].Http);
        try
        {
            await ProbeAsync(run.Context.World, () => InjectAsync(run, plan));
            await CheckAsync(run);
        }
        catch (HarnessException unable)
        {
            run.LeaveUnjudged(unable.Message);
        }

        if (_command is { } command)
        {
            run.Journal.Add(command);
            NoteMissedFaults(run, plan, hasPassed: command.ExitCode == 0);
        }

        await run.FinishAsync();
    }

    /// <inheritdoc/>
    public void Dispose() => _faultsEnd.Dispose();

    /// <summary>
    /// The harness's bounds suit an election timeout of up to 2 s. A repeated election, or the detection of a hung
    /// disk, takes several timeouts.
    /// </summary>
    private static async Task<TimeSpan> ReadExtraTimeAsync(Uri node)
    {
        try
        {
            using var connection = new HttpConnection(node);
            var response = await connection.SendAsync("GET", "/v1/node", body: null);
            using var report = JsonDocument.Parse(response.Body);
            return report.RootElement.TryGetProperty("electionTimeoutMs", out var timeout)
                ? TimeSpan.FromMilliseconds(Math.Max(0, timeout.GetDouble() - 2000) * 8)
                : throw new HarnessException($"{node} did not report its election timeout: status {response.Status}");
        }
        catch (Exception silent) when (silent is IOException or NotSentException or TimeoutException)
        {
            throw new HarnessException($"{node} did not report its election timeout: {silent.Message}");
        }
    }

    private void NoteMissedFaults(ChaosRun run, IReadOnlyList<PlannedFault> plan, bool hasPassed)
    {
        var met = run.Journal.Records.OfType<FaultRecord>().Where(fault => fault.Effect == Effect.Installed).ToList();
        var missed = plan.Select(planned => planned.Fault.Name).Except(met.Select(fault => fault.Fault)).ToList();
        if (met.Count == 0 && (options.Faults != "none" || options.Scenario is not null))
        {
            run.LeaveUnjudged(
                plan.Count == 0 ? "none of the faults can be injected here"
                : hasPassed ? "the command ended before any fault took effect; let it run longer"
                : "the command failed before any fault took effect; try it with --faults none"
            );
        }
        else if (missed.Count > 0 && hasPassed)
        {
            Console.Error.WriteLine($"warning: the command ended before these faults: {string.Join(", ", missed)}");
        }
    }

    private async Task ProbeAsync(ClientWorld world, Func<Task> meanwhile)
    {
        await ProbeClient.DefineAsync(world);
        var (chance, register) = (new Random(options.Seed), new RotatingKey("register", RegisterOperations));
        using var end = new CancellationTokenSource();
        var probing = Task.WhenAll(
            Enumerable
                .Range(0, Math.Max(Probes, world.Nodes.Count))
                .Select(async number =>
                {
                    var node = number % world.Nodes.Count;
                    using var client = new ProbeClient(world, new Random(chance.Next()), register, node);
                    await client.RunAsync(end.Token);
                })
        );
        try
        {
            await meanwhile();
        }
        finally
        {
            await end.CancelAsync();
            await probing;
        }
    }

    private async Task InjectAsync(ChaosRun run, IReadOnlyList<PlannedFault> plan)
    {
        run.Phase = "running the command";
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(interrupt);
        timeout.CancelAfter(options.Time);
        var begin = run.Journal.Now;
        var injecting = run.Injector.RunAsync(plan, options.Time);
        try
        {
            var code = await CommandProcess.RunAsync(
                options.Application!,
                Variables(run),
                options.Folder,
                timeout.Token
            );
            _command = new CommandRecord
            {
                Begin = begin,
                End = run.Journal.Now,
                ExitCode = code,
            };
        }
        finally
        {
            run.Phase = "healing faults";
            await _faultsEnd.CancelAsync();
            await injecting;
        }

        if (!interrupt.IsCancellationRequested)
        {
            await run.RecoverAsync();
        }
    }

    private async Task CheckAsync(ChaosRun run)
    {
        if (interrupt.IsCancellationRequested)
        {
            _command = null;
            throw new HarnessException(ChaosRun.Interrupted);
        }

        using var auditor = new Auditor(run.Context.World);
        _command = _command! with { ProbesRemoved = !await auditor.ExistsAsync(ProbeClient.Marker) };
        if (!_command.ProbesRemoved)
        {
            await auditor.ReadLedgerAsync(ProbeClient.Rows);
            await new Ending(run.Context).CompareNodesAsync(load: null, doing => run.Phase = doing);
        }
    }

    private Dictionary<string, string?> Variables(ChaosRun run)
    {
        var endpoints = string.Join(',', run.Group.Nodes.Select(node => node.Http.GetLeftPart(UriPartial.Authority)));
        var token = HttpConnection.Token.Value;
        return new()
        {
            ["RAFT_ENDPOINTS"] = endpoints,
            ["ConnectionStrings__raft"] = $"Endpoints={endpoints}{(token is null ? "" : $";Token={token}")}",
            // The user's own token and session belong to another cluster.
            ["RAFT_TOKEN"] = token,
            ["RAFT_TOKEN_FILE"] = null,
            ["RAFT_SESSION_FILE"] = Path.Combine(options.Folder, "session"),
        };
    }
}
