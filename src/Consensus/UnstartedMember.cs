using System.IO.Hashing;
using System.Text;

namespace RaftCluster.Node.Consensus;

/// <summary>
/// A learner that was added by its peer address alone, as etcd's tools add members. The node that joins with that
/// address takes its place.
/// </summary>
public static class UnstartedMember
{
    private const string Prefix = "unstarted-";

    /// <summary>The prefix is followed by the hash of the peer address, in this many hexadecimal digits.</summary>
    private const int HashDigits = 16;

    /// <summary>The name that such a member has until its node joins.</summary>
    public static string NameOf(PeerAddress peer) =>
        FormattableString.Invariant($"{Prefix}{XxHash3.HashToUInt64(Encoding.UTF8.GetBytes(peer.ToString())):x16}");

    public static bool Is(ConfiguredMember member) =>
        !member.IsVoter
        && member.Id.Length == Prefix.Length + HashDigits
        && member.Id.StartsWith(Prefix, StringComparison.Ordinal);
}
