import com.fasterxml.jackson.databind.ObjectMapper;
import io.apicurio.registry.utils.converter.avro.AvroData;
import java.io.ByteArrayOutputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.util.HashMap;
import java.util.Map;
import org.apache.avro.generic.GenericDatumWriter;
import org.apache.avro.io.EncoderFactory;
import org.apache.kafka.connect.data.Schema;
import org.apache.kafka.connect.data.SchemaAndValue;
import org.apache.kafka.connect.errors.DataException;
import org.apache.kafka.connect.storage.Converter;

/**
 * Writes Avro in Confluent's wire format. Confluent's converter is not on Maven Central, so Apicurio's converts the schemas and
 * the values, and this class registers the schemas.
 */
public final class AvroConverter implements Converter {
    private static final ObjectMapper JSON = new ObjectMapper();
    private final AvroData data = new AvroData(100);
    private final Map<String, Integer> ids = new HashMap<>();
    private String registry;
    private String suffix;

    @Override
    public void configure(Map<String, ?> settings, boolean isKey) {
        registry = (String) settings.get("registry");
        suffix = isKey ? "-key" : "-value";
    }

    @Override
    public byte[] fromConnectData(String topic, Schema schema, Object value) {
        if (value == null) {
            return null;
        }
        var avro = data.fromConnectSchema(schema);
        var bytes = new ByteArrayOutputStream();
        try {
            bytes.write(0);
            new DataOutputStream(bytes).writeInt(register(topic + suffix, avro.toString()));
            new GenericDatumWriter<>(avro).write(data.fromConnectData(schema, value), EncoderFactory.get().directBinaryEncoder(bytes, null));
        } catch (IOException | InterruptedException failure) {
            throw new DataException(failure);
        }
        return bytes.toByteArray();
    }

    private int register(String subject, String schema) throws IOException, InterruptedException {
        if (!ids.containsKey(schema)) {
            var request = HttpRequest.newBuilder(URI.create(registry + "/subjects/" + subject + "/versions"))
                    .header("Content-Type", "application/json")
                    .POST(HttpRequest.BodyPublishers.ofString(JSON.writeValueAsString(Map.of("schema", schema))));
            var client = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
            var response = client.send(request.build(), HttpResponse.BodyHandlers.ofString());
            if (response.statusCode() != 200) {
                throw new IOException(response.body());
            }
            ids.put(schema, JSON.readTree(response.body()).get("id").asInt());
        }
        return ids.get(schema);
    }

    @Override
    public SchemaAndValue toConnectData(String topic, byte[] value) {
        throw new UnsupportedOperationException("only a source connector can use this converter");
    }
}
