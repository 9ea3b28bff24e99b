using System.Text.RegularExpressions;
using RaftCluster.Tests.EndToEnd.Cluster;

namespace RaftCluster.Tests.EndToEnd.Files;

/// <summary>
/// Each kind of file under each fault. A seeded sample runs, unless <c>RAFT_TEST_TIME</c> is set.
/// <c>RAFT_FILE_FAULTS</c> is a regular expression that selects cases, such as <c>MANIFEST.* Truncated</c>.
/// </summary>
public sealed class FileSweepTests
{
    private readonly Search _search = new();
    private readonly Lock _gate = new();

    [Fact, Essential]
    public async Task Sample_of_faults_costs_a_single_node_no_row()
    {
        await SweepAsync(Victims.SingleNode, isRunning: false, sample: 2);
        _search.AssertNothingFound();
    }

    [Fact(Timeout = 0), Long]
    public async Task No_fault_of_a_file_costs_a_row_or_gives_a_wrong_one()
    {
        await Parallel.ForEachAsync(
            from isRunning in (bool[])[true, false]
            from victims in Enum.GetValues<Victims>()
            select (victims, isRunning),
            new ParallelOptions { MaxDegreeOfParallelism = _search.Time is null ? 1 : Environment.ProcessorCount },
            async (one, _) => await SweepAsync(one.victims, one.isRunning, _search.Time is null ? 3 : int.MaxValue)
        );
        _search.AssertNothingFound();
    }

    // A stopped single node gets a fault in each auxiliary file alone, and the others in all of them at once.
    private static IEnumerable<string[]> GroupsOf(Victims victims, bool isRunning) =>
        victims == Victims.SingleNode && !isRunning
            ? FileKinds.Vital.Concat(FileKinds.Auxiliary).Chunk(1)
            : FileKinds.Vital.Chunk(1).Append(FileKinds.Auxiliary);

    private async Task SweepAsync(Victims victims, bool isRunning, int sample)
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "processes are killed, paused and resumed with Linux's signals");
        var selected = (
            from fault in Enum.GetValues<FileFault>()
            from kinds in GroupsOf(victims, isRunning)
            let kind = kinds.Length == 1 ? kinds[0] : "auxiliary"
            let name = $"{victims} {(isRunning ? "running" : "stopped")} {kind} {fault}"
            where Regex.IsMatch(name, Environment.GetEnvironmentVariable("RAFT_FILE_FAULTS") ?? "")
            select (name, kinds, fault)
        ).ToArray();
        if (selected is [])
        {
            return;
        }

        await using var cluster = await TestCluster.StartAsync(
            victims == Victims.SingleNode ? 1 : 3,
            SweptCluster.Aging
        );
        var swept = new SweptCluster(cluster, victims);
        await swept.PrepareAsync();
        var found = FileKinds.In(swept.First.Settings.Data).Keys;
        Assert.Empty(found.Except(FileKinds.Vital).Except(FileKinds.Auxiliary));
        Assert.Empty(FileKinds.Vital.Except(found).Except(victims == Victims.SingleNode ? ["store.current"] : []));
        Assert.Contains(FileKinds.AccessJournal, found);
        _search.Print(
            $"{victims} has no {string.Join(", ", FileKinds.Vital.Concat(FileKinds.Auxiliary).Except(found))}"
        );

        // Vital files come first, so a sample has only those.
        new Random(Search.Seed + (2 * (int)victims) + (isRunning ? 1 : 0)).Shuffle(selected);
        var cases = selected
            .OrderBy(one => FileKinds.Auxiliary.Contains(one.kinds[0]))
            .Select(one => (one.name, Case: new FileCase(swept, one.kinds, one.fault, isRunning)))
            .Where(one => one.Case.Applies)
            .Take(sample)
            .ToList();
        foreach (var (at, (name, one)) in cases.Index())
        {
            Assert.True(_search.Time is null || _search.HasTimeLeft, $"RAFT_TEST_TIME has ended before {name}");
            try
            {
                _search.Print($"{at + 1}/{cases.Count} {name}: {await one.RunAsync()}");
            }
            catch (Exception finding) when (finding is not OperationCanceledException)
            {
                lock (_gate)
                {
                    _search.Report(name, () => $"{name}: {finding.Message}\n{cluster.Logs(20)}");
                }
            }
        }
    }
}
