using System.Numerics;

namespace RaftCluster.Chaos.Checks.Registers;

/// <summary>The result of checking one register for linearizability.</summary>
internal abstract record Linearity
{
    private Linearity() { }

    /// <summary>The steps have a valid order.</summary>
    public sealed record Sound : Linearity;

    /// <summary>The steps have no valid order.</summary>
    /// <param name="At">The first step, by end time, that can't be placed in any order.</param>
    public sealed record Broken(int At) : Linearity;

    /// <summary>Too much is pending to decide.</summary>
    /// <param name="Why">The limit that was exceeded.</param>
    public sealed record Undecided(string Why) : Linearity;
}

/// <summary>
/// Searches for an order of one register's steps in which each takes effect at one instant between its start and its
/// end. It is Wing and Gong's search with Lowe's just-in-time rule: a step is linearized only when the end of some step
/// forces it. So the search only tracks the values that are possible after the completed steps, each with the set of
/// pending steps that have already taken effect.
/// </summary>
internal sealed class Linearizer
{
    /// <summary>The maximum number of concurrent steps, including those with an unknown outcome.</summary>
    public const int MostUnderWay = 64;

    private const int MostStates = 1 << 20;

    private readonly IReadOnlyList<RegisterStep> _steps;
    private readonly int[] _underWay = new int[MostUnderWay];
    private readonly int[] _places;
    private ulong _taken;
    private HashSet<State> _states = [new(0, 0)];

    private Linearizer(IReadOnlyList<RegisterStep> steps) => (_steps, _places) = (steps, new int[steps.Count]);

    /// <summary>Checks whether the steps are linearizable.</summary>
    /// <param name="steps">The steps, in any order.</param>
    public static Linearity Judge(IReadOnlyList<RegisterStep> steps) => new Linearizer(steps).Judge();

    private Linearity Judge()
    {
        foreach (var (at, isEnd) in Moments())
        {
            if (!isEnd)
            {
                if (_taken == ulong.MaxValue)
                {
                    return new Linearity.Undecided(
                        $"more than {MostUnderWay} operations of one key are under way, or of unknown outcome"
                    );
                }

                var free = BitOperations.TrailingZeroCount(~_taken);
                (_underWay[free], _places[at], _taken) = (at, free, _taken | (1UL << free));
                continue;
            }

            var place = _places[at];
            _states = After(place);
            _taken &= ~(1UL << place);
            if (_states.Count == 0)
            {
                return new Linearity.Broken(at);
            }

            if (_states.Count > MostStates)
            {
                return new Linearity.Undecided($"more than {MostStates} states of one key are possible at a time");
            }

            ForgetWhatHappened();
        }

        return new Linearity.Sound();
    }

    /// <summary>
    /// The starts and ends of the steps, sorted by time. At equal times starts come first, because such steps may have
    /// overlapped.
    /// </summary>
    private IEnumerable<(int Step, bool IsEnd)> Moments() =>
        Enumerable
            .Range(0, _steps.Count)
            .Select(at => (Time: _steps[at].Begin, IsEnd: false, At: at))
            .Concat(
                Enumerable
                    .Range(0, _steps.Count)
                    .Where(at => !_steps[at].IsOpen)
                    .Select(at => (Time: _steps[at].End, IsEnd: true, At: at))
            )
            .OrderBy(moment => moment.Time)
            .ThenBy(moment => moment.IsEnd)
            .Select(moment => (moment.At, moment.IsEnd));

    /// <summary>
    /// All states in which the step in a slot has taken effect, preceded by no more steps than necessary.
    /// </summary>
    private HashSet<State> After(int place)
    {
        var bit = 1UL << place;
        var (found, seen, open) = (new HashSet<State>(), new HashSet<State>(_states), new Stack<State>(_states));
        while (open.TryPop(out var state))
        {
            if ((state.Happened & bit) != 0)
            {
                found.Add(state with { Happened = state.Happened & ~bit });
                continue;
            }

            for (var left = _taken & ~state.Happened; left != 0; left &= left - 1)
            {
                var other = BitOperations.TrailingZeroCount(left);
                if (!IsFirstOfItsKind(other, state) || !_steps[_underWay[other]].TryApply(state.Value, out var value))
                {
                    continue;
                }

                var next = new State(value, state.Happened | (1UL << other));
                if (seen.Add(next))
                {
                    if (seen.Count > MostStates)
                    {
                        return seen;
                    }

                    open.Push(next);
                }
            }
        }

        return found;
    }

    /// <summary>
    /// Equivalent steps with an unknown outcome are interchangeable, so only the first is tried. Otherwise a few lost
    /// writes of one value would produce too many states to store.
    /// </summary>
    private bool IsFirstOfItsKind(int place, State state)
    {
        var step = _steps[_underWay[place]];
        if (!step.IsOpen)
        {
            return true;
        }

        for (var left = _taken & ~state.Happened & ((1UL << place) - 1); left != 0; left &= left - 1)
        {
            var other = _steps[_underWay[BitOperations.TrailingZeroCount(left)]];
            if (other.IsOpen && other.DoesAs(step))
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>Frees the slot of each step with an unknown outcome that has taken effect in every state.</summary>
    private void ForgetWhatHappened()
    {
        var everywhere = _states.Aggregate(_taken, (common, state) => common & state.Happened);
        for (var left = everywhere; left != 0; left &= left - 1)
        {
            var place = BitOperations.TrailingZeroCount(left);
            if (!_steps[_underWay[place]].IsOpen)
            {
                everywhere &= ~(1UL << place);
            }
        }

        if (everywhere != 0)
        {
            _taken &= ~everywhere;
            _states = [.. _states.Select(state => state with { Happened = state.Happened & ~everywhere })];
        }
    }

    /// <param name="Value">What the register holds.</param>
    /// <param name="Happened">The slots of the pending steps that have taken effect.</param>
    private readonly record struct State(int Value, ulong Happened);
}
