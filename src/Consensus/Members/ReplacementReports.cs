namespace RaftCluster.Node.Consensus.Members;

/// <summary>Shows the automatic replacement of members in the log, the audit log and the metrics.</summary>
internal sealed partial class ReplacementReports(MembershipRules rules, ConsensusOptions options, ILogger logger)
{
    private string[] _lastWaits = [];
    private (MemberChange, MembershipRejection)? _lastRejected;

    /// <summary>Logs what the replacement of voters waits for, once for each reason.</summary>
    public void ExplainWaits(MembershipView view)
    {
        var waits = WaitsOf(view).ToArray();
        foreach (var wait in waits.Except(_lastWaits))
        {
            LogReplacement(logger, wait);
        }

        _lastWaits = waits;
    }

    /// <summary>Reports the outcome of a step.</summary>
    public void Record(MembershipView before, MemberChange change, MembershipResponse response)
    {
        if (response is MembershipResponse.Rejected rejected && _lastRejected != (change, rejected.Reason))
        {
            _lastRejected = (change, rejected.Reason);
            LogReplacement(logger, $"the membership change for {change.Id} is postponed: {rejected.Detail}");
        }

        if (response is not (MembershipResponse.Done { Changed: true } or MembershipResponse.Unknown))
        {
            return;
        }

        var (step, member, text) = change switch
        {
            MemberChange.Succeed { Voter: var voter } => (
                "promote",
                voter,
                $"{change.Id} is promoted to replace the dead voter {voter}"
            ),
            MemberChange.Add => (
                "move",
                change.Id,
                $"a new machine takes over the name of the dead member {change.Id}"
            ),
            MemberChange.Remove => ("remove", change.Id, $"the dead member {change.Id} is removed"),
            _ => ("demote", change.Id, $"{change.Id} has been replaced as a voter, and becomes a learner"),
        };
        var isCommitted = response is MembershipResponse.Done;
        LogReplacement(logger, isCommitted ? text : $"{text}, if that entry is committed");
        options.OnReplacement?.Invoke(new(step, member, member == change.Id ? null : change.Id, isCommitted));
        if (isCommitted && before.Current.Find(change.Id) is { IsVoter: true })
        {
            options.Measures.VotersReplaced.Add();
        }
    }

    /// <summary>Reports a request to join, if it has taken a dead member's name.</summary>
    public void RecordJoin(MembershipView before, MemberChange change, MembershipResponse response)
    {
        if (
            change is MemberChange.Add add
            && response is not MembershipResponse.Rejected
            && before.Current.Find(add.Id) is { IsReplica: false } namesake
            && namesake.Member != add.Member
        )
        {
            Record(before, change, response);
        }
    }

    private IEnumerable<string> WaitsOf(MembershipView view)
    {
        foreach (var id in view.Current.Members.Where(one => rules.IsSpare(view, one)).Select(one => one.Id))
        {
            yield return rules.UntilDead(view, id, rules.ReplaceAfter) <= TimeSpan.Zero
            && view.HealthOf(id).KnownFor >= rules.ReplaceAfter
            && rules.TableThatNeeds(view, id) is { } table
                ? $"{id} may have the last copy of rows of the table {table}, and stays a member: start it, or run "
                    + $"'raftctl member remove {id}'"
                : $"{id} is a spare until a voter dies; 'raftctl member promote {id}' adds it to the voters";
        }
    }

    [LoggerMessage(1351, LogLevel.Warning, "--replace-dead-voters: {What}")]
    private static partial void LogReplacement(ILogger logger, string what);
}
