using System.Globalization;
using System.Text;

namespace RaftCluster.Client;

internal static class LockTarget
{
    internal static string Of(string name) => $"/v1/locks/{KeyPath.Encode(name)}";

    internal static string Acquire(string name, string owner, LockOptions options, TimeSpan wait)
    {
        var target = new StringBuilder(Of(name))
            .Append("?ttl=")
            .Append(WireNames.Of(options.TimeToLive))
            .Append("&owner=")
            .Append(Uri.EscapeDataString(owner));
        if (wait > TimeSpan.Zero)
        {
            _ = target.Append("&wait=").Append(WireNames.Of(wait));
        }

        if (options.Guard is { IsDefaultOrEmpty: false } guards)
        {
            foreach (var guard in guards)
            {
                if (guard.Table != guards[0].Table)
                {
                    throw new ArgumentException("A lock can guard rows of only one table.", nameof(options));
                }

                _ = target
                    .Append("&guard=")
                    .Append(Uri.EscapeDataString(Prefixes.Checked(guard.Prefix, "A guard", nameof(options))));
            }

            _ = target.Append("&guard-table=").Append(Uri.EscapeDataString(guards[0].Table));
        }

        return target.ToString();
    }

    internal static string Release(string name, LockRelease release)
    {
        var whose = release switch
        {
            { Owner: { } owner, Fence: null, Force: false } => $"owner={Uri.EscapeDataString(owner)}",
            { Owner: null, Fence: { } fence, Force: false } => string.Create(
                CultureInfo.InvariantCulture,
                $"fence={fence}"
            ),
            { Owner: null, Fence: null, Force: true } => "force=true",
            _ => throw new ArgumentException(
                "To release a lock, specify exactly one of Owner, Fence and Force.",
                nameof(release)
            ),
        };
        return $"{Of(name)}?{whose}" + (release.DropGuard ? "&guard=drop" : "");
    }
}

internal static class LockOwner
{
    /// <summary>Generates a unique owner name that includes the machine and the process id.</summary>
    internal static string New() =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"{Environment.MachineName}/{Environment.ProcessId}/{Guid.CreateVersion7():N}"
        );
}
