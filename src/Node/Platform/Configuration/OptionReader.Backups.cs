namespace RaftCluster.Node.Platform.Configuration;

/// <content>The bucket for scheduled backups.</content>
public sealed partial class OptionReader
{
    private NodeOptions WithBucket(NodeOptions options)
    {
        if (_specified["backup-url"] is not { } specified)
        {
            return options;
        }

        var url = S3Url.Parse(specified.Text);
        if (url is null)
        {
            AddError("backup-url", $"is not {S3Url.Form}");
        }

        if (IsSpecified("backup-folder"))
        {
            AddError("backup-url", "takes the place of --backup-folder: specify only one of them");
        }

        return options with
        {
            BackupUrl = url,
            S3 = S3Options.Read(name => _specified[name]?.Text, options.Insecure, AddError),
        };
    }
}
