using RaftCluster.Chaos.Applications;
using RaftCluster.Chaos.Checks.Registers;
using RaftCluster.Chaos.History;
using RaftCluster.Chaos.Indexes;
using RaftCluster.Chaos.Leaderless;
using RaftCluster.Chaos.Soak;
using RaftCluster.Chaos.Subscriptions;

namespace RaftCluster.Chaos.Checks;

/// <summary>The result of running all checks on a history.</summary>
/// <param name="Violations">The violations.</param>
/// <param name="Unjudged">What could not be checked. Each entry makes the verdict unknown.</param>
/// <param name="Checks">The checks that ran, and how much each one examined.</param>
internal sealed record Judgement(
    IReadOnlyList<Violation> Violations,
    IReadOnlyList<string> Unjudged,
    IReadOnlyList<(string Name, int Looked, int Broken)> Checks
)
{
    /// <summary>Whether the user's command failed. A violation takes precedence, because it may be the cause.</summary>
    public bool CommandFailed { get; init; }

    /// <summary>ok, violated, command failed or unknown.</summary>
    public string Verdict =>
        Violations.Count > 0 ? "violated"
        : CommandFailed ? "command failed"
        : Unjudged.Count > 0 ? "unknown"
        : "ok";

    /// <summary>As an exit code.</summary>
    public int ExitCode =>
        Violations.Count > 0 ? Verdicts.Violated
        : CommandFailed ? Verdicts.CommandFailed
        : Unjudged.Count > 0 ? Verdicts.Unknown
        : Verdicts.Ok;

    /// <summary>Checks a history against every guarantee.</summary>
    public static Judgement Of(RunHistory history)
    {
        var unjudged = new List<string>(history.End?.Unjudged ?? []);
        var commandFailed = history.Command is { ExitCode: not 0 };
        if (history.Command is { ProbesRemoved: true })
        {
            unjudged.Add(
                $"the rows of the table {ProbeClient.Table} are gone; the command must leave that table alone"
            );
            return new Judgement([], unjudged, []) { CommandFailed = commandFailed };
        }

        if (history.End is null)
        {
            unjudged.Add("the run did not finish, so its final checks are missing");
        }

        if (history.Operations.Count == 0)
        {
            unjudged.Add("the history has no operations");
        }

        unjudged.AddRange(
            history
                .Operations.GroupBy(operation => operation.Workload)
                .Where(workload => !workload.Any(operation => operation is { Outcome: Outcome.Ok, Consistency: null }))
                .Select(workload =>
                    $"no write of the workload '{workload.Key}' succeeded, " + $"so its check had nothing to verify"
                )
        );

        var (violations, checks) = (new List<Violation>(), new List<(string, int, int)>());
        void Check(string name, int looked, IEnumerable<Violation> found)
        {
            var before = violations.Count;
            violations.AddRange(found);
            checks.Add((name, looked, violations.Count - before));
        }

        void CheckOf(string workload, string name, Func<List<Operation>, IEnumerable<Violation>> judge)
        {
            var operations = history.Of(workload).ToList();
            Check(name, operations.Count, judge(operations));
        }

        var all = history.Operations;
        var registers = all.Where(operation => operation.Workload is Workload.Register or Workload.Session).ToList();
        Check("each key is linearizable", registers.Count, RegisterCheck.Judge(registers, unjudged.Add));
        Check(
            "reads are consistent snapshots",
            all.Count(operation => operation.Consistency is not null),
            PictureCheck.Judge(all)
        );
        Check("sessions", all.Count(operation => operation.Session is not null), SessionCheck.Judge(all));
        Check("bounded reads", all.Count(read => read.Consistency == Consistency.Bounded), StalenessCheck.Judge(all));
        Check(
            "revisions are unique and ordered",
            all.Count(AcknowledgedWrites.MakesARevision),
            WriteOrderCheck.Judge(all)
        );
        Check(
            "one leader per term, one state per index",
            history.Views.Count,
            ViewCheck.Judge(history.Views, history.Faults)
        );
        CheckOf(Workload.Ledger, "acknowledged writes are kept", LedgerCheck.Judge);
        CheckOf(Workload.Counter, "exactly once", ExactlyOnceCheck.Judge);
        CheckOf(Workload.Unkeyed, "exactly once without a key", ExactlyOnceCheck.JudgeUnkeyed);
        CheckOf(Workload.Bank, "transactions are atomic", BankCheck.Judge);
        CheckOf(Workload.List, "lists of appends", AppendCheck.Judge);
        CheckOf(Workload.Lock, "locks exclude, by a fenced counter", LockCheck.Judge);
        CheckOf(Workload.Lease, "leases", LeaseCheck.Judge);
        CheckOf(Workload.Table, "tables, each column", TableCheck.Judge);
        var pairs = IndexCheck.Pairs(history.Of(Workload.Indexed));
        Check(
            "indexes equal scans, and verify",
            pairs.Count,
            IndexCheck.ReadsEqualScans(pairs).Concat((history.End?.Violations ?? []).Where(IsOfIndexes).Select(Ended))
        );
        Check(
            "unique values, at every revision",
            history.Feed.Sum(record =>
                record.Changes.Count(change => change is { Table: IndexedTable.Name, Value: not null })
            ),
            IndexCheck.ValuesAreUnique(history.Feed)
        );
        CheckOf(
            Workload.Copied,
            "leaderless rows are linearizable",
            operations => QuorumChecks.Linearizable(operations, unjudged.Add)
        );
        CheckOf(
            Workload.AllOne,
            "w=all, r=1 shows the last write",
            operations => QuorumChecks.Regular(operations, history.Faults)
        );
        var losses = QuorumChecks.Losses(history);
        CheckOf(Workload.OneAll, "w=1, r=all shows the latest time", rows => QuorumChecks.Latest(rows, losses));
        CheckOf(Workload.OneOne, "w=1, r=1 ends with the latest time", rows => QuorumChecks.Latest(rows, losses));
        CheckOf(
            Workload.Recorded,
            "recorded versions stay until replaced",
            rows => QuorumChecks.Recorded(rows, losses)
        );
        CheckOf(
            Workload.Deleted,
            "deleted rows stay deleted",
            operations => RegisterCheck.Judge(operations, unjudged.Add)
        );
        CheckOf(
            Workload.Merged,
            "merged sums and sets are what was added",
            operations => MergedCheck.Judge(operations, history.Faults)
        );
        CheckOf(Workload.Dialogue, "a seen answer has its question", DialogueChecks.QuestionsComeFirst);
        CheckOf(Workload.Dialogue, "leaderless lists are complete and in order", DialogueChecks.ListsAreWhole);
        var sides = QuorumChecks.InPartitions(history);
        Check("both sides of a partition accept w=1", sides.Sum(side => side.Length), QuorumChecks.GoOn(sides));
        Check(
            "replicas converge",
            Workload.Leaderless.Append(Workload.Sharded).Count(table => history.Of(table).Any()),
            (history.End?.Violations ?? []).Where(IsOfCopies).Select(Ended)
        );
        Check(
            "backups, restored",
            all.Count(operation =>
                operation is { Workload: Workload.Backup, Kind: OperationKind.Save, Outcome: Outcome.Ok }
            ),
            (history.End?.Violations ?? []).Where(IsOfBackups).Select(Ended)
        );
        Check("the feed is the log", history.Feed.Count, FeedCheck.Judge(history.Feed, all));
        Check("subscriptions deliver all, in order", history.Deliveries.Count, DeliveryCheck.Judge(history));
        Check("service resumes after faults", history.Faults.Count, Gaps.Judge(history));
        Check(
            "responses state the outcome of a write",
            all.Count,
            all.Where(operation => operation.Outcome == Outcome.Dishonest).Select(Dishonest)
        );
        Check(
            "logs match, and no node crashes",
            history.Run?.Nodes.Count ?? 0,
            (history.End?.Violations ?? [])
                .Where(violation => !IsOfBackups(violation) && !IsOfCopies(violation) && !IsOfIndexes(violation))
                .Select(Ended)
        );
        if (history.Samples is [_, ..] samples)
        {
            CheckOf(
                Workload.Sharded,
                "sharded rows keep their additions, and expire on time",
                operations => MergedCheck.Judge(operations, history.Faults)
            );
            var sites = history.Sites ?? new(0, [], 0, []);
            Check("sites converge, keep their writes and add up", sites.Writes, sites.Violations.Select(Ended));
            Check("shared rows expire on time", sites.ExpiryReads, sites.ExpiryViolations.Select(Ended));
            if (sites.Writes == 0 || sites.ExpiryReads == 0)
            {
                unjudged.Add("the shared tables were not checked, or nothing happened in them");
            }

            var healed = LevelCheck.IsLongEnough(samples)
                ? samples.Count(sample => sample.Period >= SoakPeriod.Recovery)
                : 0;
            Check("resource use, tombstones and latency level off", healed, LevelCheck.Judge(samples, unjudged.Add));
            Check("latency stays within a quarter of its start", healed, LevelCheck.Slowdowns(samples, unjudged.Add));
            Check(
                "lasting faults fire their alerts",
                samples.Count(sample => sample.Fault is not null),
                AlertCheck.Missing(history, unjudged.Add)
            );
            Check(
                "quiet periods fire no alert",
                samples.Count(AlertCheck.IsQuiet),
                AlertCheck.False(samples, unjudged.Add)
            );
            Check("no alert reports diverged rows", samples.Count, AlertCheck.Divergences(samples));
            if (history.End is null)
            {
                unjudged.AddRange(samples.SelectMany(sample => sample.Violations ?? []));
            }
        }

        return new Judgement(violations, unjudged, checks) { CommandFailed = commandFailed };
    }

    private static Violation Dishonest(Operation operation) =>
        new(
            Promise.AnswersAreHonest,
            operation.Key,
            $"a response from {operation.Node} that states the write's outcome",
            operation.Error ?? ""
        )
        {
            Evidence = [operation],
        };

    private static bool IsOfBackups(EndViolation violation) => violation.Promise == nameof(Promise.BackupsRestore);

    private static bool IsOfCopies(EndViolation violation) => violation.Promise == nameof(Promise.CopiesConverge);

    private static bool IsOfIndexes(EndViolation violation) => violation.Promise == nameof(Promise.IndexesMatchRows);

    private static Violation Ended(EndViolation violation) =>
        new(Enum.Parse<Promise>(violation.Promise), violation.Subject, violation.Expected, violation.Found);
}
