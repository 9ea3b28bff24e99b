namespace RaftCluster.Node.Consensus;

/// <summary>The range of peer protocol versions that a node supports.</summary>
internal readonly record struct ProtocolRange(ushort Lowest, ushort Highest)
{
    /// <summary>The newest protocol that this code speaks.</summary>
    public const ushort Newest = 10;

    /// <summary>The range that this code supports, which includes the protocols of every release.</summary>
    public static ProtocolRange Local { get; } = new(4, Newest);

    /// <summary>The newest protocol that both speak; null when there is none.</summary>
    public ushort? NewestCommon(ProtocolRange other)
    {
        var newest = Math.Min(Highest, other.Highest);
        return newest >= Math.Max(Lowest, other.Lowest) ? newest : null;
    }

    public override string ToString() => Lowest == Highest ? $"protocol {Highest}" : $"protocols {Lowest} to {Highest}";
}
