using RaftCluster.Node.Consensus;
using RaftCluster.Shared;

namespace RaftCluster.Node;

/// <summary>
/// Lets a loop that works for several objects, such as subscriptions or indexes, pause only the one that fails. The
/// pause grows while that object keeps failing. Thread-safe.
/// </summary>
/// <param name="kind">The word for an object in reports.</param>
internal sealed class ObjectFailures(string kind, TimeProvider time)
{
    private static readonly TimeSpan _firstPause = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan _maxPause = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan _forgottenAfter = 4 * _maxPause;

    private readonly TaskFailures _failures = TaskFailures.Current;
    private readonly Lock _gate = new();
    private readonly Dictionary<string, (long At, TimeSpan Pause)> _failed = [];

    /// <summary>Whether the object's work must still wait.</summary>
    public bool IsPaused(string name)
    {
        lock (_gate)
        {
            return _failed.TryGetValue(name, out var last) && time.GetElapsedTime(last.At) < last.Pause;
        }
    }

    /// <summary>Reports an unexpected exception, and starts the object's pause.</summary>
    /// <returns>The pause, and whether an earlier one has not helped.</returns>
    public (TimeSpan Pause, bool IsRepeated) Report(string name, Exception failure)
    {
        _ = _failures.Report($"{kind} {name}", OnFailure.Log, failure);
        lock (_gate)
        {
            foreach (var old in _failed.Where(one => time.GetElapsedTime(one.Value.At) > _forgottenAfter).ToList())
            {
                _ = _failed.Remove(old.Key);
            }

            // Tasks of one object that fail together count once.
            if (!IsPaused(name))
            {
                var next = _failed.TryGetValue(name, out var last) ? Backoff.Next(last.Pause, _maxPause) : _firstPause;
                _failed[name] = (time.GetTimestamp(), next);
            }

            var pause = _failed[name].Pause;
            return (pause, IsRepeated: pause > _firstPause);
        }
    }
}
