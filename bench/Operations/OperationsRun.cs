using System.Diagnostics;
using RaftCluster.Bench.Servers;
using RaftCluster.Bench.Sites;
using static System.FormattableString;

namespace RaftCluster.Bench.Operations;

/// <summary>Runs cases beside a paced stream of small puts and gets, and prints a line for each measurement.</summary>
internal sealed class OperationsRun(RaftServers servers, StepSender sender, int maxWaitMs, CancellationToken stop)
{
    public const string Head =
        "| case | rounds | CPU ms a round | KiB written a round | files | threads | memory, MiB | longest wait, ms | finding |\n"
        + "|---|--:|--:|--:|--:|--:|--:|--:|---|";

    private const int IdleSeconds = 10;
    private const int CleanupSeconds = 5;
    private const double Shrinking = 0.85;

    private readonly JsonServer _server = new(servers.Nodes[0]);

    public int Findings { get; private set; }

    /// <summary>Makes the first node the leader, and stores rows of 4 KB.</summary>
    public async Task LoadAsync(int megabytes)
    {
        const string rows = """{"then":[(250 x {"op":"put","key":"stored/<text:12>","value":"<text:4000>"})]}""";
        await PrepareAsync(new(StepKind.Preparation, 1, "POST", "/v1/cluster/leader", """{"to":"n1"}"""));
        await PrepareAsync(new(StepKind.Preparation, megabytes, "POST", "/v1/txn", rows));
        await MeasureAsync(() => servers.SettleAsync(stop));
    }

    public async Task RunAsync(OperationCase one, int rounds, bool withLargest)
    {
        var round = one.Steps.FindAll(static step => step.Kind == StepKind.Round);
        var end = withLargest ? one.Steps.Count : one.Steps.FindIndex(static step => step.Kind == StepKind.Round) + 1;
        try
        {
            foreach (var step in one.Steps[..end])
            {
                await (
                    step.Kind switch
                    {
                        StepKind.Preparation or StepKind.UpToLimit => PrepareAsync(step),
                        StepKind.Largest => SendLargestAsync(one.Name, step),
                        StepKind.Round when rounds > 0 && ReferenceEquals(step, round[0]) => RepeatAsync(
                            one,
                            round,
                            half: Math.Max(1, rounds / one.Divisor / 2)
                        ),
                        _ => Task.CompletedTask,
                    }
                );
            }
        }
        catch (IOException rejected)
        {
            Findings++;
            Console.WriteLine($"| {one.Name} | | | | | | | | {rejected.Message} |");
        }
    }

    /// <summary>Measures the nodes with all that the cases have left, and no requests. A round is a second.</summary>
    public async Task IdleAsync()
    {
        await servers.SettleAsync(stop);
        var before = NodeUsage.Of(servers.ProcessIds);
        await Task.Delay(TimeSpan.FromSeconds(IdleSeconds), stop);
        Print("idle", IdleSeconds, NodeUsage.Of(servers.ProcessIds).Since(before), waitMs: 0, []);
    }

    private async Task PrepareAsync(OperationStep step)
    {
        var sent = 0;
        while (sent < step.Times && await sender.SendAsync(sender.Fill(step, sent)))
        {
            sent++;
        }
    }

    private async Task RepeatAsync(OperationCase one, List<OperationStep> steps, int half)
    {
        await servers.SettleAsync(stop);
        var before = NodeUsage.Of(servers.ProcessIds);
        var first = await MeasureAsync(() => SendAsync(from: 0));
        var second = await MeasureAsync(() => SendAsync(from: half));
        if (one.MaxKibibytes is not null)
        {
            // The rows' ends, and the cleanup that follows them, are part of the cost.
            await Task.Delay(TimeSpan.FromSeconds(CleanupSeconds), stop);
            await servers.SettleAsync(stop);
        }

        var used = NodeUsage.Of(servers.ProcessIds).Since(before);
        var findings = second.Used.GrowthAfter(first.Used);
        var writesTooMuch = used.Written / 1024 / (2 * half) > one.MaxKibibytes;
        Print(
            one.Name,
            2 * half,
            used,
            Math.Max(first.WaitMs, second.WaitMs),
            writesTooMuch ? findings.Append("writes too much") : findings
        );

        async Task SendAsync(int from)
        {
            for (var round = from; round < from + half; round++)
            {
                foreach (var step in steps)
                {
                    await sender.SendAsync(sender.Fill(step, round));
                }
            }
        }
    }

    private async Task SendLargestAsync(string name, OperationStep step)
    {
        await servers.SettleAsync(stop);
        for (var scale = 1.0; scale > 0.005; scale *= Shrinking)
        {
            var (request, isAccepted) = (sender.Fill(step, round: 0, scale), false);
            var (used, waitMs) = await MeasureAsync(async () => isAccepted = await sender.SendAsync(request));
            if (isAccepted)
            {
                Print($"{name}: {request.Method} {request.Path}, {request.Body.Length} bytes", 1, used, waitMs, []);
                return;
            }
        }

        throw new IOException($"{step.Method} {step.Path} is rejected at every size");
    }

    private async Task<(NodeUsage Used, double WaitMs)> MeasureAsync(Func<Task> work)
    {
        var (before, waitMs) = (NodeUsage.Of(servers.ProcessIds), 0.0);
        var working = Task.Run(work, stop);
        await Task.WhenAll(working, ProbeAsync());
        return (NodeUsage.Of(servers.ProcessIds).Since(before), waitMs);

        async Task ProbeAsync()
        {
            // The last put follows the work, and so waits for followers that are still applying it.
            for (var isLast = false; !isLast; await Task.Delay(10, stop))
            {
                isLast = working.IsCompleted;
                await TimeAsync("PUT", "{}");
                await TimeAsync("GET", body: null);
            }
        }

        async Task TimeAsync(string method, string? body)
        {
            var begun = Stopwatch.GetTimestamp();
            await _server.SendAsync(method, "/v1/kv/probe?wait=60s", body, stop);
            waitMs = Math.Max(waitMs, Stopwatch.GetElapsedTime(begun).TotalMilliseconds);
        }
    }

    private void Print(string name, int rounds, NodeUsage used, double waitMs, IEnumerable<string> growth)
    {
        var finding = string.Join(", ", waitMs > maxWaitMs ? growth.Append("stalls") : growth);
        Findings += finding.Length > 0 ? 1 : 0;
        Console.WriteLine(
            Invariant($"| {name} | {rounds} | {1000 * used.Cpu / rounds:N1} | {used.Written / 1024 / rounds:N0} ")
                + Invariant($"| {used.Files:+0;-0;0} | {used.Threads:+0;-0;0} | {used.Resident / (1 << 20):+0;-0;0} ")
                + Invariant($"| {waitMs:N0} | {finding} |")
        );
    }
}
