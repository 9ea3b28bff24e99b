namespace RaftCluster.Node.Platform.Configuration;

/// <content>
/// The reader parses a node's options. This part reads <c>--etcd-version</c>, the version that is reported to etcd's
/// clients. <c>Text(name)</c> returns an option's text, and reports a missing or empty one. <c>AddError</c> records an
/// error, and the reading continues with a placeholder, so that all errors are reported together.
/// </content>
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

        // Version has -1 for a missing part, so this requires a third number (Build) and no fourth (Revision).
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
