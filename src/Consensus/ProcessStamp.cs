using System.IO.Hashing;
using System.Security.Cryptography;
using System.Text;

namespace RaftCluster.Node.Consensus;

/// <summary>
/// Distinguishes two processes with the same member name. It is never stored, so a copy of a disk does not share it.
/// A caller that only asks for the time sends none, which reads as <see cref="Unknown"/>.
/// </summary>
/// <param name="Id">A random number that the process draws at startup.</param>
/// <param name="AddressHash">The hash of the URL and the peer address that the process advertises.</param>
internal sealed record ProcessStamp(ulong Id, ulong AddressHash)
{
    public static ProcessStamp Unknown { get; } = new(0, 0);

    public static ProcessStamp Draw(Member self) =>
        new(BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(sizeof(ulong))) | 1, HashOf(self));

    public bool Advertises(Member member) => AddressHash == HashOf(member);

    /// <summary>Whether the process is known to advertise other addresses than these.</summary>
    public bool Contradicts(Member member) => this != Unknown && !Advertises(member);

    public static ulong HashOf(Member member) => XxHash3.HashToUInt64(Encoding.UTF8.GetBytes(Addresses.Format(member)));
}
