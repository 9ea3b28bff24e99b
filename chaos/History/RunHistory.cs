namespace RaftCluster.Chaos.History;

/// <summary>A history whose records are grouped by type, for the checks.</summary>
internal sealed class RunHistory
{
    /// <summary>Takes its records.</summary>
    public RunHistory(IEnumerable<HistoryRecord> records)
    {
        foreach (var record in records)
        {
            switch (record)
            {
                case RunRecord run:
                    Run = run;
                    break;
                case Operation operation:
                    Operations.Add(operation);
                    break;
                case FaultRecord fault:
                    Faults.Add(fault);
                    break;
                case ViewRecord view:
                    Views.Add(view);
                    break;
                case FeedRecord feed:
                    Feed.Add(feed);
                    break;
                case DeliveryRecord delivery:
                    Deliveries.Add(delivery);
                    break;
                case ProgressRecord progress:
                    Progress.Add(progress);
                    break;
                case CommandRecord command:
                    Command = command;
                    break;
                case SampleRecord sample:
                    Samples.Add(sample);
                    break;
                case SitesRecord sites:
                    Sites = sites;
                    break;
                case EndRecord end:
                    End = end;
                    break;
                default:
                    throw new System.Diagnostics.UnreachableException();
            }
        }
    }

    /// <summary>What was run; null in a part of a history.</summary>
    public RunRecord? Run { get; }

    /// <summary>What clients did, in the order of ends.</summary>
    public List<Operation> Operations { get; } = [];

    /// <summary>The faults, in the order of ends.</summary>
    public List<FaultRecord> Faults { get; } = [];

    /// <summary>The status reports of the nodes, sorted by end time.</summary>
    public List<ViewRecord> Views { get; } = [];

    /// <summary>What consumers of the feed got, in the order in which they got it.</summary>
    public List<FeedRecord> Feed { get; } = [];

    /// <summary>What workers and receivers of subscriptions got.</summary>
    public List<DeliveryRecord> Deliveries { get; } = [];

    /// <summary>What the cluster said of the subscriptions, in order.</summary>
    public List<ProgressRecord> Progress { get; } = [];

    /// <summary>The samples of a soak test, in order; empty for other runs.</summary>
    public List<SampleRecord> Samples { get; } = [];

    /// <summary>The result of a soak test's shared tables; null if they were not checked.</summary>
    public SitesRecord? Sites { get; }

    /// <summary>The end of the user's command; null if there was none.</summary>
    public CommandRecord? Command { get; }

    /// <summary>The final record; null if the run did not finish.</summary>
    public EndRecord? End { get; }

    /// <summary>The operations of one workload.</summary>
    public IEnumerable<Operation> Of(string workload) => Operations.Where(operation => operation.Workload == workload);
}
