namespace RaftCluster.Tests.Simulation.Sites;

/// <summary>A client's transaction. Its mark shows in the entries of every site that has got it.</summary>
/// <param name="mark">A text that no other write has. A put writes it to its row.</param>
/// <param name="site">Where it was sent.</param>
/// <param name="table">Its row's table.</param>
/// <param name="key">Its row's key.</param>
internal sealed class SharedWrite(string mark, SimulatedSite site, string table, string key)
{
    public string Mark => mark;

    public SimulatedSite Site => site;

    public string Table => table;

    public string Key => key;

    public bool IsDelete { get; init; }

    /// <summary>What it adds to a number. No other write adds this bit to its row.</summary>
    public long Bit { get; init; }

    /// <summary>When its site has put it into the log; null while that is not known to be committed.</summary>
    public TimeSpan? CommittedAt { get; set; }

    /// <summary>Its revision at its site; null while it is not committed, and when its site has lost it.</summary>
    public long? Revision { get; set; }

    /// <summary>The time of its stamp: its site's clock, or that of a later write which its site had.</summary>
    public TimeSpan? Time { get; set; }

    /// <summary>Whether the response said that nothing was done.</summary>
    public bool IsRejected { get; set; }

    /// <summary>Whether its site has lost it, and no other site was known to have it then.</summary>
    public bool MayBeLost { get; set; }

    /// <summary>Whether it must reach every site.</summary>
    public bool IsCertain => CommittedAt is not null && !MayBeLost;

    /// <summary>For each site that has it, the index of the entry that brought it.</summary>
    public Dictionary<SimulatedSite, int> KnownAt { get; } = [];

    /// <summary>The later writes of its row whose sites had it.</summary>
    public List<SharedWrite> ReplacedBy { get; } = [];

    public override string ToString() =>
        $"{mark} {(IsDelete ? "deletes" : Bit > 0 ? $"adds {Bit} to" : "puts")} {table}/{key} at {site}: "
        + (CommittedAt is { } at ? $"committed at {World.Show(at)}" : "not committed")
        + (MayBeLost ? ", may be lost" : "")
        + $", replaced by [{string.Join(' ', ReplacedBy.Select(write => write.Mark))}]";
}
