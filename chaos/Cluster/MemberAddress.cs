namespace RaftCluster.Chaos.Cluster;

/// <summary>A node's name and addresses.</summary>
/// <param name="Id">Its name.</param>
/// <param name="Url">Where its API is.</param>
/// <param name="Peer">Where it listens for the other nodes.</param>
internal sealed record MemberAddress(string Id, Uri Url, string Peer)
{
    /// <summary>Creates addresses on free ports for the nodes n1, n2, ….</summary>
    public static IReadOnlyList<MemberAddress> Make(int count, bool hasTls = false)
    {
        var ports = FreePorts.Find(2 * count);
        return
        [
            .. Enumerable
                .Range(0, count)
                .Select(at => new MemberAddress(
                    $"n{at + 1}",
                    new Uri($"{(hasTls ? "https" : "http")}://127.0.0.1:{ports[at]}"),
                    $"127.0.0.1:{ports[count + at]}"
                )),
        ];
    }

    /// <summary>Formats the address as in a list of members.</summary>
    public override string ToString() => $"{Id}={Url.GetLeftPart(UriPartial.Authority)}/{Peer}";
}
