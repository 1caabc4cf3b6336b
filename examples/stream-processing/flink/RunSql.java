import java.nio.file.Files;
import java.nio.file.Path;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.table.api.TableEnvironment;

/** Runs SQL statements on a Flink cluster inside this process. Arguments: their file, then KEY=VALUE settings. */
public class RunSql {
    public static void main(String[] arguments) throws Exception {
        var settings = new Configuration();
        for (int i = 1; i < arguments.length; i++) {
            var setting = arguments[i].split("=", 2);
            settings.setString(setting[0], setting[1]);
        }
        var tables = TableEnvironment.create(settings);
        for (var statement : Files.readString(Path.of(arguments[0])).strip().split("(?m);$")) {
            tables.executeSql(statement).await();
        }
    }
}
