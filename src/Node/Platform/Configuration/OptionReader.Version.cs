namespace RaftCluster.Node.Platform.Configuration;

/// <content>The version that is reported to etcd's clients.</content>
public sealed partial class OptionReader
{
    private Version ReadEtcdVersion()
    {
        if (!IsSpecified("etcd-version"))
        {
            return NodeOptions.DefaultEtcdVersion;
        }

        // Clients read three numbers from it, and etcd's releases are named with a 'v' before them.
        var text = Text("etcd-version");
        if (
            Version.TryParse(text.Trim().TrimStart('v', 'V'), out var version)
            && version is { Major: >= 3, Build: >= 0, Revision: < 0 }
        )
        {
            return version;
        }

        AddError("etcd-version", $"'{text}' is not a version of etcd 3 or later: write three numbers, as in 3.6.5");
        return NodeOptions.DefaultEtcdVersion;
    }
}
