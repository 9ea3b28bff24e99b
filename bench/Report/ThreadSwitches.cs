using System.Globalization;

namespace RaftCluster.Bench.Report;

/// <summary>How often each thread of some processes has left a processor, by its own will or not.</summary>
internal sealed class ThreadSwitches
{
    private readonly Dictionary<string, long> _byThread = [];

    /// <summary>Reads them from <c>/proc</c>.</summary>
    public static ThreadSwitches Read(IEnumerable<int> processes)
    {
        var read = new ThreadSwitches();
        foreach (var thread in processes.SelectMany(process => Directory.GetDirectories($"/proc/{process}/task")))
        {
            try
            {
                read._byThread[thread] = File.ReadLines($"{thread}/status")
                    .Where(line => line.Contains("voluntary_ctxt_switches:", StringComparison.Ordinal))
                    .Sum(line => long.Parse(line.Split(':')[1], CultureInfo.InvariantCulture));
            }
            catch (IOException)
            {
                // The thread has just ended.
            }
        }

        return read;
    }

    /// <summary>The switches since an earlier reading. Those of a thread that has ended meanwhile are missed.</summary>
    public long Since(ThreadSwitches before) =>
        _byThread.Sum(thread => thread.Value - before._byThread.GetValueOrDefault(thread.Key));
}
