using System.Globalization;
using System.IO.Hashing;
using System.Runtime.InteropServices;

namespace RaftCluster.Tests.Simulation;

/// <summary>
/// The virtual time, the random numbers and the trace of one run. The thread pool of the process has one thread, so
/// all continuations run in one order. The next event comes when the pool has nothing left to do.
/// </summary>
internal sealed class World(int seed)
{
    private const int MaxTurnsAtOneTime = 1_000_000;

    private readonly PriorityQueue<Action, (TimeSpan At, long Order)> _events = new();
    private readonly XxHash3 _trace = new();
    private long _order;

    public int Seed { get; } = seed;

    public Random Random { get; } = new(seed);

    public TimeSpan Now { get; private set; }

    /// <summary>The faults, the changes and the nodes' warnings so far.</summary>
    public List<string> Notes { get; } = [];

    /// <summary>The first promise that was broken; null for none.</summary>
    public string? Violation { get; private set; }

    /// <summary>A hash of all frames, responses and notes, with their times.</summary>
    public ulong Trace => _trace.GetCurrentHashAsUInt64();

    public static string Show(TimeSpan time) =>
        time == TimeSpan.MaxValue ? "never" : time.TotalSeconds.ToString("0.0000", CultureInfo.InvariantCulture);

    public bool Chance(double probability) => Random.NextDouble() < probability;

    public T Pick<T>(IReadOnlyList<T> choices) => choices[Random.Next(choices.Count)];

    /// <summary>Draws a time between two numbers of milliseconds. Each order of magnitude is as likely.</summary>
    public TimeSpan Between(double least, double most) =>
        TimeSpan.FromMilliseconds(least * Math.Pow(most / least, Random.NextDouble()));

    public void After(TimeSpan delay, Action happen) => _events.Enqueue(happen, (Now + delay, _order++));

    public Task DelayAsync(TimeSpan delay)
    {
        var passed = new TaskCompletionSource();
        After(delay, passed.SetResult);
        return passed.Task;
    }

    public Task DelayAsync(double least, double most) => DelayAsync(Between(least, most));

    /// <summary>Waits for a condition, and fails the run if that takes five minutes.</summary>
    /// <param name="obstacle">Says what is lacking; null when nothing is.</param>
    public Task UntilAsync(Func<string?> obstacle) => UntilAsync(() => Task.FromResult(obstacle()));

    /// <summary>The same for a condition that takes requests.</summary>
    public async Task UntilAsync(Func<Task<string?>> obstacle)
    {
        var start = Now;
        while (await obstacle() is { } lacking)
        {
            Require(Now - start < TimeSpan.FromMinutes(5), $"after five minutes without faults, {lacking}");
            await DelayAsync(TimeSpan.FromSeconds(Now - start < TimeSpan.FromMinutes(1) ? 0.25 : 10));
        }
    }

    public void Record(ReadOnlySpan<byte> bytes)
    {
        _trace.Append(BitConverter.GetBytes(Now.Ticks));
        _trace.Append(bytes);
    }

    public void Record(string text) => Record(MemoryMarshal.AsBytes(text.AsSpan()));

    public void Note(string text)
    {
        Record(text);
        Notes.Add($"{Show(Now)} {text}");
    }

    /// <summary>Ends the run before its next event.</summary>
    public void Fail(string violation) => Violation ??= $"at {Show(Now)}: {violation}";

    public void Require(bool condition, string violation)
    {
        if (!condition)
        {
            Fail(violation);
        }
    }

    /// <summary>Starts work beside the script. Its exception fails the run.</summary>
    public void Start(Func<Task> work) => _ = WatchAsync(work);

    /// <summary>Runs events until the script has ended, or a promise is broken.</summary>
    public async Task RunAsync(Func<Task> script)
    {
        var running = WatchAsync(script);
        while (true)
        {
            for (var turns = 0; ThreadPool.PendingWorkItemCount > 0; turns++)
            {
                if (turns == MaxTurnsAtOneTime)
                {
                    Fail("a task spins without waiting for anything");
                    return;
                }

                await Task.Yield();
            }

            if (running.IsCompleted || Violation is not null || !_events.TryDequeue(out var happen, out var due))
            {
                Require(running.IsCompleted, "the script waits, and no event is left");
                return;
            }

            Now = due.At;
            Require(Now < TimeSpan.FromHours(1), "the script has not ended after an hour");
            try
            {
                happen();
            }
            catch (Exception thrown)
            {
                Fail(thrown.ToString());
            }
        }
    }

    private async Task WatchAsync(Func<Task> work)
    {
        try
        {
            await work();
        }
        catch (Exception thrown)
        {
            Fail(thrown.ToString());
        }
    }
}
