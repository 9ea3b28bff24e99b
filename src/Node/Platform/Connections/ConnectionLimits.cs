namespace RaftCluster.Node.Platform.Connections;

/// <summary>
/// The maximum numbers of connections that a node accepts. Each connection is an open file, and enough files must
/// remain for the log and the rows, or the node could not continue.
/// </summary>
/// <param name="Http">The limit for connections from clients.</param>
/// <param name="Peers">The limit for connections from other nodes.</param>
/// <param name="Files">How many files the node may have open in all.</param>
internal sealed record ConnectionLimits(int Http, int Peers, long Files)
{
    /// <summary>The cap on the default limit, because each connection also takes memory.</summary>
    public const int MaxHttp = 32_768;

    private const int MaxPeers = 1024;

    /// <summary>
    /// Computes the limits of this process. Call it when its libraries are loaded and it has no connection yet.
    /// </summary>
    /// <param name="specified">How many connections clients may have; null for half of the files that are left.</param>
    public static ConnectionLimits OfProcess(int? specified) => Of(OpenFiles.Limit, OpenFiles.CountUsed(), specified);

    /// <summary>Computes the limits from a number of files.</summary>
    /// <param name="files">How many files the node may have open.</param>
    /// <param name="used">How many it has open without any connection.</param>
    /// <param name="specified">How many connections clients may have; null for half of the files that are left.</param>
    public static ConnectionLimits Of(long files, long used, int? specified = null)
    {
        var left = Math.Max(1, files - used);

        // Other nodes get an eighth of the files that are left, and clients by default get half.
        var peers = (int)Math.Clamp(left / 8, 1, MaxPeers);

        // A specified limit is capped so that a quarter of the files remain for the node itself.
        var http = specified is { } max ? Math.Min(max, (left * 3 / 4) - peers) : Math.Min(MaxHttp, left / 2);
        return new ConnectionLimits((int)Math.Max(1, http), peers, files);
    }
}
