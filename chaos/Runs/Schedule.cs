using RaftCluster.Chaos.Faults;

namespace RaftCluster.Chaos.Runs;

/// <summary>Derives a fault schedule from a seed: which fault starts when, and how long it lasts.</summary>
internal static class Schedule
{
    /// <summary>The probability that a fault starts while another one is active.</summary>
    private const double Overlap = 0.35;

    /// <summary>
    /// How often each fault that stops all nodes occurs in one round of all faults, when cycles are requested.
    /// </summary>
    private static readonly Dictionary<string, int> _cycles = new() { ["kill-all"] = 26, ["power-all"] = 18 };

    private static readonly TimeSpan _calm = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan _cycle = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan _leastHold = TimeSpan.FromSeconds(1.5);
    private static readonly TimeSpan _mostHold = TimeSpan.FromSeconds(5);

    /// <summary>Creates a schedule in random order, in which every fault occurs once before any is repeated.</summary>
    /// <param name="faults">The faults to choose from.</param>
    /// <param name="time">How long.</param>
    /// <param name="chance">The source of random choices.</param>
    /// <param name="cycles">Whether those that end everything at once come many times as often.</param>
    public static IReadOnlyList<PlannedFault> Of(
        IReadOnlyList<Fault> faults,
        TimeSpan time,
        Random chance,
        bool cycles = false
    )
    {
        var (plan, left) = (new List<PlannedFault>(), new Queue<Fault>());
        var waits = false;
        for (var at = _calm; faults.Count > 0 && at < time; )
        {
            if (left.Count == 0)
            {
                left = new Queue<Fault>(
                    faults
                        .SelectMany(fault =>
                            Enumerable.Repeat(fault, cycles ? _cycles.GetValueOrDefault(fault.Name, 1) : 1)
                        )
                        .OrderBy(_ => chance.Next())
                        .ToList()
                );
            }

            var next = left.Dequeue();
            if (cycles && _cycles.ContainsKey(next.Name))
            {
                // It affects all nodes, so it starts when no fault is active, and has no fixed duration.
                plan.Add(new PlannedFault(at, next, TimeSpan.Zero, chance.Next(), Waits: true));
                (waits, at) = (true, at + _cycle);
                continue;
            }

            var hold = _leastHold + ((_mostHold - _leastHold) * chance.NextDouble());
            if (at + hold > time)
            {
                break;
            }

            plan.Add(new PlannedFault(at, next, hold, chance.Next(), waits));
            waits = chance.NextDouble() >= Overlap;
            at += waits ? hold + (_calm * chance.NextDouble()) : hold * chance.NextDouble() * 0.8;
        }

        return plan;
    }
}
